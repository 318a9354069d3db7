#include "server/config/config_memory.h"

#include <algorithm>

#include "protocol/limits.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/buffers/memory/estimates.h"
#include "server/buffers/memory/ledger.h"
#include "server/config/config_origins.h"

namespace pipit {
namespace {

// The default in Options.
constexpr int64_t kDefaultMaxConnections = 65536;

bool is_configured(const Options& options, const int64_t& field, int64_t standard) {
  return field != standard || position_of(options, field) != nullptr;
}

uint64_t largest_payload(const Options& options) {
  return static_cast<uint64_t>(options.max_payload < 0 ? proto::kMaxSize : options.max_payload);
}

}  // namespace

uint64_t memory_limit_of(const Options& options, uint64_t inherited) {
  if (options.memory_limit == 0) return inherited;
  return static_cast<uint64_t>(std::max<int64_t>(options.memory_limit, 0));
}

std::string memory_misfit(const Options& options, uint64_t limit) {
  if (limit == 0) return {};
  const std::string too_little = "a memory_limit of " + megabytes_text(limit) + " is too little";
  if (limit < kLeastMemoryLimit)
    return too_little + ": the server needs " + megabytes_text(kLeastMemoryLimit);
  uint64_t sum = 0;
  std::string parts;
  const auto add = [&](uint64_t bytes, const std::string& what) {
    sum += bytes;
    parts += (parts.empty() ? "" : ", ") + megabytes_text(bytes) + " for " + what;
  };
  const uint32_t reactors = std::max(options.reactors, 1U);
  add(kMemoryAtRest + reactors * kMemoryOfReactor,
      "the server with reactors: " + std::to_string(reactors));
  add(2 * largest_payload(options), "two messages of max_payload");
  if (is_configured(options, options.max_connections, kDefaultMaxConnections) &&
      options.max_connections > 0)
    add(static_cast<uint64_t>(std::min<int64_t>(options.max_connections, INT32_MAX)) *
            kMemoryOfConnection,
        "max_connections");
  if (options.jetstream.enabled && options.jetstream.max_memory_store > 0)
    add(static_cast<uint64_t>(options.jetstream.max_memory_store), "max_memory_store");
  const uint64_t usable = limit - sizes::kInTransit.of(limit);
  if (sum <= usable) return {};
  return too_little + ": " + megabytes_text(usable) +
         " of it can be planned, and the configuration needs " + megabytes_text(sum) + " (" +
         parts + ")";
}

}  // namespace pipit

#include "server/parts/mqtt/sessions/queue_sizes.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <numeric>
#include <vector>

#include "jetstream/manager.h"
#include "jetstream/stream/storage_limits.h"

namespace pipit::mqtt {
namespace {

bool is_account_nearly_full(const js::AccountRoom* account) {
  const int64_t limit = account == nullptr ? -1 : account->limit.load(std::memory_order_relaxed);
  return limit >= 0 && !account->takes(static_cast<uint64_t>(limit) / 4);
}

uint64_t length_of(const js::ConsumerState& queue) {
  return queue.pending + queue.report.ack_pending;
}

uint64_t bytes_in(const js::StreamSetup& queues, const js::ConsumerState& queue) {
  constexpr size_t kListed = 1024, kSamples = 4;
  const js::ConsumerReport& report = queue.report;
  const uint64_t from = report.ack_pending > 0 ? report.ack_floor.stream + 1 : report.next_seq;
  const auto listed =
      queues.store->list(queues.id, queue.consumer->filter().for_store(), from, kListed);
  if (!listed || listed.value().empty()) return 0;
  const std::vector<uint64_t>& sequences = listed.value();
  uint64_t sampled = 0;
  for (size_t sample = 0; sample < kSamples; ++sample) {
    const size_t at = (sequences.size() - 1) * sample / (kSamples - 1);
    if (const auto message = queues.store->read(queues.id, sequences[at]); message.is_found())
      sampled += js::counted_size(queues, message.value().subject, message.value().headers,
                                  message.value().payload);
  }
  return sampled / kSamples * length_of(queue);
}

}  // namespace

bool has_larger_stream(js::Manager& manager, const js::StreamSetup& queues) {
  js::store::Store& store = *queues.store;
  std::vector<js::store::StreamId> streams;
  if (is_account_nearly_full(queues.account)) {
    for (const js::SetupRef& stream : manager.catalogue().all())
      if (stream->store == &store) streams.push_back(stream->id);
  } else {
    for (const auto& [id, name] : store.streams())
      if (!queues.internal->contains(id)) streams.push_back(id);
  }
  const auto bytes_of = [&store](js::store::StreamId id) {
    const auto state = store.state(id);
    return state ? state.value().bytes : 0;
  };
  const uint64_t own = bytes_of(queues.id);
  return std::ranges::any_of(streams, [&](js::store::StreamId id) {
    const uint64_t bytes = bytes_of(id);
    if (id == queues.id || bytes <= own) return false;
    const auto settings = store.settings(id);
    return bytes / 8 > own || (settings && settings.value().max_bytes <= 0);
  });
}

std::vector<uint64_t> estimate_bytes(const js::StreamSetup& queues,
                                     std::span<const js::ConsumerState* const> states) {
  constexpr size_t kMostQueues = 1024;
  std::vector<size_t> order(states.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, std::greater(), [&](size_t at) { return length_of(*states[at]); });
  order.resize(std::min(order.size(), kMostQueues));
  std::vector<uint64_t> bytes(states.size());
  for (const size_t at : order) bytes[at] = bytes_in(queues, *states[at]);
  return bytes;
}

}  // namespace pipit::mqtt

#include "server/parts/built_parts.h"

#include <memory>
#include <utility>
#include <vector>

#include "pipit/server.h"
#include "pipit_config.h"
#include "server/parts/jetstream/setup/configured_streams.h"
#include "server/parts/tokens/jwt/operator_validity.h"
#include "server/server_part.h"

namespace pipit {
namespace {

template <PartId Id>
[[maybe_unused]] constexpr PartType kLeftOutPart{Id};

}  // namespace

#if !PIPIT_JETSTREAM
const PartType* parts::jetstream() noexcept { return &kLeftOutPart<PartId::jetstream>; }
#endif
#if !PIPIT_MQTT
const PartType* parts::mqtt() noexcept { return &kLeftOutPart<PartId::mqtt>; }
#endif
#if !PIPIT_HISTORY
const PartType* parts::history() noexcept { return &kLeftOutPart<PartId::history>; }
#endif
#if !PIPIT_PRESENCE
const PartType* parts::presence() noexcept { return &kLeftOutPart<PartId::presence>; }
#endif
#if !PIPIT_HTTP
const PartType* parts::http() noexcept { return &kLeftOutPart<PartId::http>; }
#endif
#if !PIPIT_TOKENS
const PartType* parts::tokens() noexcept { return &kLeftOutPart<PartId::tokens>; }
#endif
#if !PIPIT_FRONTS
const PartType* parts::fronts() noexcept { return &kLeftOutPart<PartId::fronts>; }
#endif
#if !PIPIT_MONITOR
const PartType* parts::monitor() noexcept { return &kLeftOutPart<PartId::monitor>; }
#endif
#if !PIPIT_OUTBOX
const PartType* parts::outbox() noexcept { return &kLeftOutPart<PartId::outbox>; }
#endif
#if !PIPIT_LEAF
const PartType* parts::leaf() noexcept { return &kLeftOutPart<PartId::leaf>; }
#endif

PartList built_parts() {
  PartList all = {parts::jetstream(), parts::mqtt(),   parts::history(), parts::presence(),
                  parts::http(),      parts::tokens(), parts::fronts(),  parts::monitor(),
                  parts::outbox(),    parts::leaf()};
  std::erase_if(all, [](const PartType* part) { return part->make == nullptr; });
  return all;
}

void validate(const Options& options, ConfigFaults& faults) {
  validate(options, built_parts(), faults);
}

Result<void> check_declared_streams(const Options& options) {
  if (PIPIT_JETSTREAM) return check_configured_streams(options, nullptr);
  return {};
}

Result<void> check_renewed_operators(const Options& running, const Options& fresh) {
  if (PIPIT_TOKENS && PIPIT_NKEYS) return jwt::check_operators_reload(running, fresh);
  return {};
}

Result<std::unique_ptr<Server>> Server::create(Options options) noexcept {
  return create_with(std::move(options), built_parts());
}

}  // namespace pipit

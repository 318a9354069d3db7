// Consumer advisories, byte for byte as in nats-server 2.15. The functions are pure, except that
// they generate ids.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/config/settings.h"
#include "jetstream/formats/advisory.h"
#include "protocol/rfc3339.h"

namespace pipit::js {

// What happened to a message that a consumer had delivered.
struct ConsumerEvent {
  enum class Kind : uint8_t { naked, terminated, exceeded, acknowledged };
  Kind kind = Kind::naked;
  uint64_t stream_seq = 0, consumer_seq = 0, deliveries = 0;
  std::string reason;   // optional, for Kind::terminated
  int64_t took_ns = 0;  // for Kind::acknowledged
};

// The consumer that an advisory refers to.
struct ConsumerPlace {
  const Settings& settings;
  std::string_view stream, consumer;
};

// The subject is built separately, because most advisories have no subscriber and need no body.
std::string subject_of(const ConsumerPlace& place, ConsumerEvent::Kind kind);
std::string event_json(const ConsumerPlace& place, int64_t now_ns, const ConsumerEvent& event);

// `action`: create or delete.
Advisory consumer_advisory(const ConsumerPlace& place, int64_t now_ns, std::string_view action);
// Reports that a client was pinned. If `pinned` is empty, it reports an unpin for `reason`, which
// is "timeout" or "admin".
Advisory pin_advisory(const ConsumerPlace& place, int64_t now_ns, std::string_view group,
                      std::string_view pinned, std::string_view reason);
Advisory pause_advisory(const ConsumerPlace& place, int64_t now_ns,
                        const std::optional<proto::Timestamp>& until);

}  // namespace pipit::js

// The subjects by which MQTT writes to the stream of an outbox.
//
// A device may get its acknowledgement only when the outbox has the message. So that stream ignores what devices publish with
// QoS 1 or 2. MQTT sends it a copy as a request instead, which it can repeat without other subscribers getting the message again.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace pipit::js {

inline constexpr std::string_view kOutboxCopies = "$MQTT.outbox.";
// Begins the `Nats-Msg-Id` of the copy of a message with QoS 2. Such an id is unique on this server only.
inline constexpr std::string_view kOutboxCopyId = "$MQTT.q2-";

inline std::string outbox_copy_subject(std::string_view stream, std::string_view subject) {
  return std::string(kOutboxCopies).append(stream).append(".").append(subject);
}

// The subject under which a copy is stored; nullopt: `subject` is not that of a copy.
inline std::optional<std::string_view> subject_in_outbox_copy(std::string_view subject) {
  if (!subject.starts_with(kOutboxCopies)) return std::nullopt;
  return subject.substr(subject.find('.', kOutboxCopies.size()) + 1);
}

}  // namespace pipit::js

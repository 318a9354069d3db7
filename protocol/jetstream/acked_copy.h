// The subjects by which MQTT writes to a stream whose acknowledgement a PUBACK covers: see acks_for_mqtt().
//
// A device's message with QoS 1 or 2 is routed with proto::Skips::streams. MQTT then sends the stream a copy as a request, which
// it can repeat without other subscribers getting the message again. Only the publisher looks at the key, once for each
// message. So the stream gets either the message or its copy, also while the key changes.
#pragma once
#include <string>
#include <string_view>

namespace pipit::js {

inline constexpr std::string_view kAckedCopies = "$MQTT.stream.";

inline std::string acked_copy_subject(std::string_view stream, std::string_view subject) {
  return std::string(kAckedCopies).append(stream).append(".").append(subject);
}

// The inverse of acked_copy_subject().
inline std::string_view subject_in_acked_copy(std::string_view subject) {
  return subject.substr(subject.find('.', kAckedCopies.size()) + 1);
}

}  // namespace pipit::js

// The subjects on which the server passes copies of an MQTT message. Each ends with the subject of the original. Pure.
#pragma once
#include <string_view>

#include "protocol/jetstream/acked_copy.h"
#include "protocol/jetstream/outbox_copy.h"

namespace pipit::proto::mqtt {

inline constexpr std::string_view kServerSubjects = "$MQTT.";
inline constexpr std::string_view kQueuedCopies = "$MQTT.msgs.", kRetainedCopies = "$MQTT.rmsgs.";

struct CopyKind {
  std::string_view prefix;
  bool names_stream;  // in one token between the prefix and the original subject
};
inline constexpr CopyKind kCopyKinds[] = {{kQueuedCopies, false},
                                          {kRetainedCopies, false},
                                          {js::kAckedCopies, true},
                                          {js::kOutboxCopies, true}};

// Returns the original subject or pattern, or an empty view if `subject` is not that of a copy.
constexpr std::string_view subject_in_copy(std::string_view subject) {
  for (const CopyKind& kind : kCopyKinds) {
    if (!subject.starts_with(kind.prefix)) continue;
    subject.remove_prefix(kind.prefix.size());
    if (!kind.names_stream) return subject;
    const size_t dot = subject.find('.');
    return dot == std::string_view::npos ? std::string_view() : subject.substr(dot + 1);
  }
  return {};
}

}  // namespace pipit::proto::mqtt

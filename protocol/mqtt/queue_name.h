// The names of MQTT's streams, and of the consumers that are the sessions' queues. Pure, and inline because monitoring uses it without MQTT.
#pragma once
#include <cstddef>
#include <string_view>

namespace pipit::mqtt {

inline constexpr std::string_view kSessionStream = "$MQTT_sess";
// The only record in that stream that belongs to no session: see server/parts/mqtt/sessions/old_progress.h.
inline constexpr std::string_view kOldProgressSubject = "$MQTT.sess.copied_until";
inline constexpr std::string_view kQueueStream = "$MQTT_msgs";
// If the reply subject of a publish to that stream ends with this suffix, and no consumer wants the message, the stream writes
// nothing. It acknowledges the message immediately, with sequence 0.
inline constexpr std::string_view kOnlyIfWanted = "~";
inline constexpr std::string_view kRetainedStream = "$MQTT_rmsgs";
// Holds the QoS 2 messages that wait for their PUBREL.
inline constexpr std::string_view kReceivedStream = "$MQTT_qos2in";
// A message leaves that stream only when its copies are stored, so the stream must not count against them. In the reply subject of
// such a copy, this mark precedes the stream's size in bytes, which the limits of the server and the account then ignore.
inline constexpr char kIgnoredBytesMark = '+';

// A name has 15 bytes, which a std::string holds without an allocation. kNameMark distinguishes it from users' names.
// nats-server and earlier releases have longer names, without the mark.
inline constexpr size_t kHashLetters = 8, kUniqueLetters = 5, kEarlierUniqueLetters = 22;
inline constexpr std::string_view kNameMark = "_~";

inline bool is_queue_name(std::string_view consumer) {
  if (consumer.find('_') != kHashLetters) return false;
  consumer.remove_prefix(kHashLetters);
  return consumer.size() == (consumer.starts_with(kNameMark) ? kNameMark.size() + kUniqueLetters
                                                             : 1 + kEarlierUniqueLetters);
}

inline bool is_queue(std::string_view stream, std::string_view consumer) {
  return stream == kQueueStream && is_queue_name(consumer);
}

}  // namespace pipit::mqtt

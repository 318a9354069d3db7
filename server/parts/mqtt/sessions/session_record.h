// The record of a session in the stream $MQTT_sess, as nats-server writes it, with a member "pipit" for what that does
// not know. A session with many filters is not written again for each SUBSCRIBE or UNSUBSCRIBE: a change follows the record
// in the stream, until the next record replaces both.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

inline constexpr std::string_view kSessionSubjects = "$MQTT.sess.";
// The subject of a change is that of the record, this, and a number.
inline constexpr std::string_view kChangeToken = ".change.";

// A consumer of $MQTT_msgs as nats-server needs one for each pattern with QoS 1 or 2.
struct NatsServerConsumer {
  std::string subscription;  // its name for it
  std::string name, deliver_subject, filter_subject;
  int64_t ack_wait_ns = 0, max_ack_pending = 0;
};

// `origin`: the hash of the server's name.
std::string write_session_record(const Session& session, std::string_view origin,
                                 const std::vector<NatsServerConsumer>& consumers = {});
// Changes whenever the record has to be written again. Always odd.
uint64_t hash_of_record(const Session& session);
// Nothing: it is no such record.
std::optional<Session> read_session_record(std::string_view json);

// What `session` now has for these filters, which may be nothing.
std::string write_session_change(const Session& session, const std::vector<std::string>& filters);
// The hash of the client id in the subject of a change. Empty: it is another subject.
std::string_view owner_of_change(std::string_view subject);
// False: it is no such change.
bool apply_session_change(std::string_view json, Session& session);

}  // namespace pipit::mqtt

// The properties of an MQTT message as headers of a NATS message, and back.
//
//   Nmqtt-Pub: 1              the QoS of the publisher, on every message of an MQTT client
//   Nmqtt-Retain: 1           it was published with RETAIN
//   Nmqtt-Id: 7hT0qLx2VbN4    the random id that a server with `leafnodes` adds to a QoS 2 message (peers/live_ids.h)
//   Content-Type: text/json   the content type
//   Nmqtt-Type: a/b%20        precedes that line with %XX, if the content type has spaces at an end, which a header loses
//   Nmqtt-Correlation: aGk=   correlation data, as base64
//   Nmqtt-Expires: 17000.250  when the message expires, Unix time in seconds, with three decimals or none
//   Nmqtt-Text: 1             the payload is UTF-8
//   Nmqtt-Response: a.b       the response topic as a subject. It is also the reply subject, which a stream does not keep
//   name: value               a user property. Nmqtt-User: <name>=<value> with %XX, if these are no valid header
//
// A message in one of MQTT's own streams may have these as well:
//
//   Nmqtt-Kept-Nats-X: y      the header Nats-X, which would tell the stream what to do
//   Nmqtt-From: LDWVWtTn      its sender (senders.h); a delayed will has this header everywhere
//   Nmqtt-Group: workers      a copy for the member of this queue group
//   Nmqtt-Missed: 1           a copy of a message of a stream; a larger number says when that noted it, Unix time in ns
//   Nmqtt-Via: eLDWVWtTn      the link by which it has come (peers/queue_frames.h)
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/mqtt/properties.h"
#include "protocol/mqtt/writer.h"

namespace pipit::mqtt {

// The headers of a message without properties.
std::string_view plain_headers(uint8_t qos);

// The wall clock, which message expiry and stream timestamps use.
int64_t unix_time_ms();
// `now_ms`: Unix time.
std::string headers_of(uint8_t qos, const proto::mqtt::Properties& properties, int64_t now_ms);
// Marks the headers of a message that was published with RETAIN.
void mark_retained(std::string& headers);
// Adds a random id, unless the headers would then exceed `max_bytes`.
void mark_id(std::string& headers, size_t max_bytes);
// Returns an empty string if the headers have no id.
std::string_view id_in(std::string_view headers);
// Does nothing if `reply` is empty.
void mark_response(std::string& headers, std::string_view reply);
// Sets the expiry of a message that has none yet. `at_ms` is Unix time.
void mark_expiry(std::string& headers, int64_t at_ms);
// Like mark_expiry(), but keeps an existing expiry if that is earlier.
void limit_expiry(std::string& headers, int64_t at_ms);
// Returns Unix time in milliseconds, or nullopt if the message does not expire.
std::optional<int64_t> expiry_in(std::string_view headers);
// The same, and removes the expiry.
std::optional<int64_t> take_expiry(std::string& headers);

// Convert headers to and from the form in MQTT's own streams. restore_headers() returns the reply
// subject.
std::string stored_headers(std::string_view headers, std::string_view reply);
std::string restore_headers(std::string& headers);
// The reply subject of a live or stored message; empty if it has none.
std::string_view reply_of(std::string_view headers, std::string_view reply);
void mark_group(std::string& headers, std::string_view group);
// Returns an empty string if the headers name no group.
std::string_view group_in(std::string_view headers);
void mark_sender(std::string& headers, std::string_view hash);
// Returns an empty string if the headers name no sender.
std::string_view sender_in(std::string_view headers);
// `stored_ns` is 0 for a copy made at publish time; missed_at() then returns 0, too.
void mark_missed(std::string& headers, int64_t stored_ns, uint8_t qos);
std::optional<int64_t> missed_at(std::string_view headers);
// Removes the sender, the group and the mark of mark_missed(), which apply to one queue.
void remove_queue_marks(std::string& headers);
// A hash that is equal for a message and its stored copy.
uint64_t content_key(std::string_view subject, std::string_view payload);

bool is_marked_retained(std::string_view headers);
// Returns the publisher's QoS, or nullopt if no MQTT client published the message.
std::optional<uint8_t> qos_in(std::string_view headers);
// Omits properties that a client would have to reject. `is_queued`: the headers come from
// $MQTT_msgs.
void append_properties(std::string_view headers, std::string_view reply, int64_t now_ms,
                       bool is_queued, proto::mqtt::PropertyWriter& out);

}  // namespace pipit::mqtt

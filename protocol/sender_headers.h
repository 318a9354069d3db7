// The two headers that name a message's publisher. The server writes them, and removes them from the messages of
// clients that it does not trust. Pure functions.
//
//   Pipit-User: ann                            the identity of the publisher
//   Pipit-Requester: 20 _INBOX.ann.><TAB>ann   for JetStream: see BoundedUser
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pipit::proto {

inline constexpr std::string_view kSenderHeader = "Pipit-User",
                                  kRequesterHeader = "Pipit-Requester";

inline constexpr std::string_view kMqttResponseHeader = "Nmqtt-Response",
                                  kStalledHeader = "Nats-Consumer-Stalled";
// Headers whose value is a subject to which the server, or a receiving client library, publishes.
inline constexpr std::string_view kDestinationHeaders[] = {
    "Nats-Trace-Dest", "Nats-Schedule-Target", kMqttResponseHeader, kStalledHeader};

// Reads the lines of any bytes that a client has sent as a header block. Client libraries disagree about malformed blocks,
// so it finds every header that one of them might see: a line ends at CR or LF, and an empty line does not end the block.
class LenientHeaders {
 public:
  explicit LenientHeaders(std::string_view block);

  // The first line, or a plain "NATS/1.0" if that is not a version line.
  std::string_view version() const { return version_; }
  // Moves to the next line. False: there is none.
  bool next();
  std::string_view line() const { return line_; }
  // True if a NATS or MQTT client could interpret the line as the header `name`: in any letter
  // case, with surrounding whitespace, and in the encodings of MQTT's streams and user properties.
  bool is(std::string_view name) const;
  std::string_view value() const;

 private:
  std::string_view take_line();

  std::string_view rest_, version_, line_;
  std::string name_;  // of line_, in lower case
};

// The name or value of a user property in the header Nmqtt-User. A '%' without two hexadecimal digits stays.
std::string percent_decoded(std::string_view text);

// Returns false only if `block` has neither sender header. It is much faster than LenientHeaders.
bool may_name_sender(std::string_view block);
// The same for the headers that affect another subject: kDestinationHeaders, Nats-Schedule-Source and Nats-Rollup.
bool may_affect_other_subjects(std::string_view block);

// Limits for the size of a message do not count Pipit-User and Pipit-Permit, up to this many bytes together.
inline constexpr size_t kMaxSenderBytes = 1024;
// Whether a message of `size` bytes, `headers` included, is larger than `limit` even without those headers. A negative limit is
// none.
bool exceeds_without_sender(std::string_view headers, uint64_t size, uint64_t limit);
inline bool exceeds_limit(std::string_view headers, uint64_t size, int64_t limit) {
  return limit >= 0 && size > static_cast<uint64_t>(limit) &&
         exceeds_without_sender(headers, size, static_cast<uint64_t>(limit));
}

// The sender of a JetStream request, if its permissions have a `reply` list. The header only
// restricts a request, so JetStream accepts it from any client.
struct BoundedUser {
  std::string_view identity;  // may be empty
  int64_t max_consumers = 0;  // negative: no limit
  std::string_view reply;     // the list's patterns, each preceded by a space

  // Returns nullopt if `headers` name no such user. The result has views into `headers`.
  static std::optional<BoundedUser> of(std::string_view headers);
  static std::string header_value_of(std::string_view identity, int64_t max_consumers,
                                     const std::vector<std::string>& reply);
  // True if the `reply` list covers every subject that `subject` matches.
  bool may_send_to(std::string_view subject) const;
  // The same for its `subscribe` rules, which only the header of a request for a stream's configuration contains.
  bool may_read(std::string_view subject) const;
};

}  // namespace pipit::proto

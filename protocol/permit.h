// Permit: the permission and the rate limit with which a client has created a consumer or a
// schedule, or has requested messages. JetStream stores it, delivers only while the user has this
// permission, and counts repeated messages against the rate. Pure.
//
//   Pipit-Permit: SERVER SUBJECT DESTINATION MSGS BYTES LIVE PAYER USER
//
// The user's server adds this header to the request, and only that server can check the permission.
// So another server's JetStream adds the header to its deliveries, and the user's server checks
// them on arrival.
//
// The permission is checked only for users with a `reply` list. Other permits have only a rate.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::proto {

// A schedule stores its permit in a separate header, so that it is not mistaken for a delivery's permit.
inline constexpr std::string_view kPermitHeader = "Pipit-Permit",
                                  kSchedulePermitHeader = "Pipit-Schedule-Permit";

struct Permit {
  // The client's publish limits per second; 0: no limit.
  struct Rate {
    int64_t msgs = 0, bytes = 0;
    // An event stream follows a stream by direct gets, so messages from this Unix time on do not
    // count as history. 0: all messages do.
    int64_t live_from_ns = 0;
    std::string payer = {};  // one word, the same for all clients that share the rate

    bool any() const { return msgs > 0 || bytes > 0; }
  };

  std::string_view
      server;  // the id of the user's server; empty: the server that has stored the permit
  std::string_view
      subject;  // of the request, as the permissions have allowed it; empty: only a rate
  std::string_view destination;  // of a push consumer or a schedule; empty: none
  Rate rate;                     // at the time of the request
  std::string_view user;         // account and identity; the only field that may contain spaces

  // Returns nullopt if `text` is malformed. The result has views into `text`.
  static std::optional<Permit> parse(std::string_view text);
  // Like parse(), for the header `name` in a header block.
  static std::optional<Permit> of(std::string_view headers, std::string_view name = kPermitHeader);
  std::string text() const;
  bool has_right() const { return !subject.empty(); }
  bool is_of_server(std::string_view id) const { return server.empty() || server == id; }
};

}  // namespace pipit::proto

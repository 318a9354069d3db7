// Permit: the right by which a user whose permissions have a `reply` list has created a consumer or sent a pull request.
// JetStream keeps it, and delivers only while the user still has this right. Pure.
//
//   Pipit-Permit: SERVER SUBJECT DESTINATION MSGS BYTES USER
//
// The user's server writes this header into the request, and is the only one that can check it. So the JetStream of another
// server puts the header into the messages that it delivers, and the user's server checks those as they arrive.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::proto {

inline constexpr std::string_view kPermitHeader = "Pipit-Permit";

struct Permit {
  // What the user may publish in a second; 0: no limit.
  struct Rate {
    int64_t msgs = 0, bytes = 0;
  };

  std::string_view
      server;  // the id of the user's server; empty: the server that has stored the permit
  std::string_view subject;      // of the request, as the permissions have allowed it
  std::string_view destination;  // of a push consumer; empty: none
  Rate rate;                     // at the time of the request
  std::string_view user;  // stands for account and identity; the only part that may have blanks

  // Nothing: `text` is malformed. The result has views into it.
  static std::optional<Permit> parse(std::string_view text);
  std::string text() const;
  bool is_of_server(std::string_view id) const { return server.empty() || server == id; }
};

}  // namespace pipit::proto

// Nats-Expected-Last-Msg-Id in the message of a visitor, which is a user with `sender_header` or a `reply` list.
//
// One mismatch stops a replicated stream of nats-server, and the error for a mismatch contains the id of a message that the
// visitor may have no permission to read. The visitor's server therefore adds kVisitorHeader to such a message, so that streams
// and further servers recognize it. That header only restricts a message, so they accept it from anybody.
//
// Pure functions; any thread.
#pragma once
#include <string_view>

#include "protocol/headers.h"

namespace pipit::js {

inline constexpr std::string_view kExpectedIdHeader = "Nats-Expected-Last-Msg-Id";
inline constexpr std::string_view kVisitorHeader = "Pipit-Visitor";

// Old versions of nats-server find a header's name anywhere in a block, even inside a value, so this does the same.
inline bool mentions_expected_id(std::string_view headers) {
  return headers.find(kExpectedIdHeader) != std::string_view::npos;
}

inline bool has_expected_id_of_visitor(std::string_view headers) {
  return mentions_expected_id(headers) && proto::header_value(headers, kVisitorHeader).has_value();
}

}  // namespace pipit::js

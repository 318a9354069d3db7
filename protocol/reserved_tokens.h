// The first tokens of the server's own subjects and of inboxes, which no value of a permission template may reach. Pure.
#pragma once
#include <algorithm>
#include <string_view>

#include "protocol/ascii.h"

namespace pipit::proto {

inline constexpr std::string_view kReservedTokens[] = {"$JS",    "$KV",    "$O",  "$SYS", "$MQTT",
                                                       "$PIPIT", "_INBOX", "_R_", "_GR_"};

// The prefix of the reply subjects of the server's internal clients, which never cross a link.
inline constexpr std::string_view kLocalInboxes = "_INBOX.$LOCAL.";

// As the first token of a rule in a `reply` list, which cannot deny, this matches any other token.
inline constexpr std::string_view kAnyUnreserved = "*(unreserved)";

// The reply subjects of clients begin with this, also with a prefix of their own such as "_INBOX_ann".
inline constexpr std::string_view kInboxStart = "_INBOX";
// True if `subject` begins with kInboxStart, in any letter case.
inline bool is_inbox(std::string_view subject) {
  return subject.starts_with(kInboxStart) ||
         std::ranges::equal(subject.substr(0, kInboxStart.size()), kInboxStart, {}, lower, lower);
}
// True if the first token of `subject` is one that all clients share: kInboxStart alone, in any letter case.
inline bool is_usual_inbox(std::string_view subject) {
  return is_inbox(subject) && subject.substr(kInboxStart.size()).starts_with('.');
}

// Only in the header Pipit-Requester. The first is a first token that matches that of any inbox. The second turns the pattern
// after it into a deny rule. To a server that does not know them, they allow only their literal text.
inline constexpr std::string_view kAnyInbox = "*(inbox)", kDeniedReply = "*(denied).";
// In the same way, these mark an `allow` and a `deny` rule of the user's `subscribe` permissions.
inline constexpr std::string_view kAllowedRead = "*(reads).", kDeniedRead = "*(hidden).";

// What follows the first token of `subject`, from its dot on. Empty: kAnyUnreserved does not match that token, or it is the last.
inline std::string_view after_unreserved(std::string_view subject) {
  const std::string_view first = subject.substr(0, subject.find('.'));
  const bool is_reserved = first == "*" || std::ranges::count(kReservedTokens, first) != 0;
  return is_reserved ? std::string_view() : subject.substr(first.size());
}

}  // namespace pipit::proto

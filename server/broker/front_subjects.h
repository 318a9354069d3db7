// The subjects that only fronts may use in an account with `rooms` (Account::has_fronts). Pure.
//
// A client can make others publish for it, by reply subjects, schedules, consumers, mappings and imports. So the receivers
// check the origin of a message: links, the bucket's stream and the front take it only from an endpoint with kOfFronts.
#pragma once
#include <string_view>

#include "protocol/message.h"

namespace pipit {

inline constexpr std::string_view kFrontSubjects = "$PIPIT.FRONTS.";
// The prefix of the reply subjects for a front-end server's own JetStream requests.
inline constexpr std::string_view kFrontInboxes = "$PIPIT.FRONTS.INBOX.";
inline constexpr std::string_view kBansBucket = "PIPIT_BANS";

// True for a write to the bucket of bans, and for a request that creates, changes or deletes its stream, in any domain.
bool changes_bans_bucket(std::string_view subject);

inline bool is_for_fronts_only(std::string_view subject) {
  return subject.starts_with('$') &&
         (subject.starts_with(kFrontSubjects) || changes_bans_bucket(subject));
}

// Whether the reply subject or a header of `message` could make its receiver publish to such a subject.
bool leads_to_fronts_only(const proto::Message& message);

}  // namespace pipit

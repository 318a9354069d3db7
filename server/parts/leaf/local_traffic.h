// The server's internal traffic, which leaf links keep local. Edges that share a configuration use equal names, so one
// edge would otherwise act on the acknowledgements of another.
//
//   - A link does not send the messages of a part's internal client (kLocalClient), unless is_marked_for_links() is true.
//   - A link neither announces, sends nor accepts a subject for which is_local_subject() is true. Older servers still send
// such subjects, so their arrival is not a permission violation.
//   - A link does not announce or serve the subscriptions of js::Host::subscribe_locally(). This protects the stream of
//     an outbox, whose name a user's stream on another server may have, too.
//
// Pure functions; inline because a link calls them for each message.
#pragma once
#include <cstdint>
#include <string_view>

#include "protocol/message.h"
#include "protocol/reserved_tokens.h"
#include "server/broker/link_id.h"
#include "server/broker/mqtt_subjects.h"

namespace pipit {

// `subject` may have wildcards. Then the result is true only if all subjects that it matches are local.
inline bool is_local_subject(std::string_view subject) {
  if (!subject.starts_with('$'))
    return subject.starts_with('_') && subject.starts_with(proto::kLocalInboxes);
  constexpr std::string_view kFigures = "$SYS.broker.";
  if (!subject.starts_with(kFigures)) return subject.starts_with("$JS.ACK.$MQTT_");
  // Mosquitto's bridges are clients, and publish their state under "connection".
  subject.remove_prefix(kFigures.size());
  return subject != ">" && !subject.starts_with("*.") && !subject.starts_with("connection.");
}

// The messages of internal clients that other servers need: MQTT wills, their copies, and advisories.
inline bool is_marked_for_links(const proto::Message& message) {
  return message.for_client || !original_of_mqtt_copy(message.subject).empty() ||
         message.subject.starts_with("$JS.EVENT.");
}

inline bool is_local_message(const proto::Message& message, uint64_t origin_cid) {
  return message.skips == proto::Skips::links || is_local_subject(message.routed_subject()) ||
         ((origin_cid & kLocalClient) != 0 && !is_marked_for_links(message));
}

}  // namespace pipit

// What the permissions of a leaf node's user mean beyond the subjects that pass (leaf_rules.h): which replies the link gets, and
// which other subjects its messages may affect.
//
// A link passes on the messages of clients that know nothing of its permissions. So a message with a forbidden destination loses
// only that destination, and is still delivered. Used on the thread of the link.
#pragma once
#include <string_view>

#include "protocol/message.h"
#include "server/accounts/permission_set.h"
#include "server/broker/delivery.h"
#include "server/broker/message_sender.h"
#include "server/broker/subscriptions.h"
#include "server/buffers/held_message.h"
#include "server/parts/leaf/link_responses.h"

namespace pipit {

// True if `subject` is a reply that the link's interest `sub` must not get, because that interest does not name its inbox.
// `rights` is null for a link without permissions.
bool hides_reply(const PermissionSet* rights, std::string_view subject,
                 const SubscriptionRecord& sub, const Delivery& delivery);

// These two are for a link with a restricted `publish`.
// Subscribers and streams take a consumer's delivery for a message on its stored subject, which the link could make up.
// So it needs the permission for that subject too, unless it delivers to an inbox, a mirror or a source.
bool poses_as_forbidden_subject(const MessageSender& link, const proto::Message& delivered);
// A link's rules are compared with the subject that it sends. Returns true if that subject, or `mapped`, which is the same after
// the account's mappings, is another name for one that a `deny` rule excepts.
bool evades_deny_rule(const MessageSender& link, std::string_view sent, std::string_view mapped);

// These two are for a confined link. `responses` is null without `allow_responses`.
bool names_forbidden_destination(const MessageSender& link, const LinkResponses* responses,
                                 const proto::Message& message);
HeldMessage without_forbidden_destinations(const MessageSender& link,
                                           const LinkResponses* responses, proto::Message message,
                                           const net::SlabRef& slab);

}  // namespace pipit

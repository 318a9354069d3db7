// MessageSender: the rules for one publisher's headers and reply subjects. It writes and removes the header Pipit-User
// (User::sender_header), and checks the subjects to which the publisher can make others send (Permissions::reply).
// A publisher with either setting is a *visitor*: every official client must be able to read its messages.
// A login that is a visitor by accounts/visitors.h always has a `reply` list. Without one, a publisher with a restricted
// `publish` is *confined*: only its destinations are checked, and that needs no copy of the message.
//
// Endpoint::sender() makes one for the moment: it is valid until the publisher's login, rights or account change.
// Used on the thread of its reactor.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/message.h"
#include "protocol/sender_headers.h"
#include "server/accounts/account.h"
#include "server/accounts/auth.h"
#include "server/accounts/permission_set.h"
#include "server/accounts/way_in.h"
#include "server/buffers/held_message.h"

namespace pipit {

class Endpoint;
class Reactor;

// What a publisher keeps between messages, so that one without rules pays no more than a branch.
struct SenderRules {
  // 1 if is_named is set, or the publisher has a `reply` list or a rate. It is an integer so that
  // one branch can test it together with the header size.
  uint8_t any = 0;
  bool is_restricted : 1 = false;  // its `publish` is
  bool is_confined : 1 = false;    // see PermissionSet::is_confined()
  bool is_named : 1 = false;       // the server writes its identity into Pipit-User
  bool is_trusted : 1 = false;     // its own Pipit-User stays
  bool drops_sender : 1 =
      false;  // otherwise that header is removed, even if the account does not guard it
};

struct MessageSender {
  // Returns the rules by its login's settings `own` and those of the server, and updates its entry in Broker::permits.
  SenderRules renew_rules(SenderSettings own, bool is_closing) const;

  // False for a publisher whose only rule is its rate.
  bool is_visitor() const { return rules.is_named || has_reply_list(); }

  // Returns the error for a message whose subjects could make a receiver misread it, or else an empty string.
  std::string unreadable_error(const proto::Message& message) const;
  // The error for a message that was refused for an unreadable or reserved name, or for a destination.
  std::string name_error(const proto::Message& message) const;
  // Whether it may make others send to the literal `subject`.
  bool may_reply_to(std::string_view subject) const;
  // The same without the rule for a confined publisher, which is checked after its subject.
  bool may_reply_as_visitor(std::string_view subject) const;
  // These two are for a confined publisher. The first is true if it may not send the header `line` on `subject`.
  bool forbids(const proto::LenientHeaders& line, std::string_view subject) const;
  // Returns the reply subject or header line of `message` that it may not send, or an empty view.
  std::string_view forbidden_destination(const proto::Message& message) const;
  // Returns the name of a header in `message` that this publisher may not send, or an empty view.
  std::string_view forbidden_header(const proto::Message& message) const;

  // Returns `headers` with its own Pipit-User, or without a forged one, and without a forbidden MQTT response topic.
  // Nothing: they stay as they are.
  std::optional<std::string> rewrite_headers(std::string_view headers) const;
  // If JetStream has to know its `reply` list or its rate for `subject`, this writes the header Pipit-Requester,
  // Pipit-Permit or both, and returns true. `permitted`: see requester_of().
  bool add_requester(std::string& headers, std::string_view subject,
                     std::string_view permitted) const;
  // Return the message after rewrite_headers(), and after add_requester() or with the permit of a schedule.
  HeldMessage with_sender(const proto::Message& message, const net::SlabRef& slab) const;
  HeldMessage with_requester(const proto::Message& message, const net::SlabRef& slab) const;

  Reactor& reactor;
  Account& account;
  const Endpoint* publisher;  // its address is the key in Broker::permits
  WayIn way;
  std::string_view identity;
  const PermissionSet* rights;  // null: unrestricted
  SenderRules rules;

 private:
  bool has_reply_list() const { return rights != nullptr && rights->bounds_replies(); }
  bool is_leaf() const { return way.protocol == Protocol::leaf; }
};

}  // namespace pipit

// UnseenMessages: messages of consumers that arrive at a client in the process after their subscription has
// ended. The client returns them to their consumers, which deliver them to other clients.
//
// Otherwise the consumer would deliver them again only after its ack_wait, and the lost delivery would count
// towards its max_deliver. Owned by an InprocClient, on its reactor.
//
// They are returned by `-NAK {"unseen":true}`. A closed client is kept until every reactor has delivered what it had
// sent to it.
#pragma once
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/router/sub_ref.h"

namespace pipit {

class ClientLink;
class Reactor;

class UnseenMessages {
 public:
  // Call this when a subscription to the messages of a consumer has ended.
  void has_ended(const router::SubRef& subscription);
  // Call this when a message arrives for a subscription that does not exist. True: it is from a consumer, and
  // take() will return `reply`, the subject by which the client returns the message.
  bool has_missed(const router::SubRef& subscription, std::string_view reply);
  std::vector<std::string> take() { return std::exchange(missed_, {}); }

  // When the client closes: true if no other reactor has messages on their way for the ended subscriptions. If
  // false, ClientLink::client is made due when they have arrived.
  bool all_arrived(Reactor& home, const std::shared_ptr<ClientLink>& link);

 private:
  enum class Mail : uint8_t { unknown, awaited, arrived };

  std::deque<router::SubRef> ended_;  // the latest
  std::vector<std::string> missed_;
  Mail mail_ = Mail::unknown;
};

}  // namespace pipit

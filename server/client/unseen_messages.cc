#include "server/client/unseen_messages.h"

#include <algorithm>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/client/client_link.h"
#include "server/client/inproc_client.h"
#include "server/client/inproc_clients.h"

namespace pipit {
namespace {

constexpr size_t kRemembered = 64;

}  // namespace

void UnseenMessages::has_ended(const router::SubRef& subscription) {
  if (ended_.size() == kRemembered) ended_.pop_front();
  ended_.push_back(subscription);
}

bool UnseenMessages::has_missed(const router::SubRef& subscription, std::string_view reply) {
  if (std::ranges::find(ended_, subscription) == ended_.end()) return false;
  missed_.emplace_back(reply);
  return true;
}

// A reactor takes its mail before it runs what was posted to it. So a task that went to another reactor and
// back arrives after all that was published there before.
bool UnseenMessages::all_arrived(Reactor& home, const std::shared_ptr<ClientLink>& link) {
  if (ended_.empty() || mail_ == Mail::arrived) return true;
  if (mail_ == Mail::awaited) return false;
  mail_ = Mail::awaited;
  const auto left = std::make_shared<size_t>(1);
  const auto arrived = [this, left, link, &home] {
    if (--*left > 0 || link->client == nullptr) return;
    mail_ = Mail::arrived;
    InprocClients::of(home).make_due(*InprocClient::of(*link));
  };
  for (Reactor* const other : home.broker().reactors) {
    if (other == &home) continue;
    ++*left;
    const bool posted = other->mailbox().post([other, &home, arrived] {
      other->mailbox().publish();
      home.mailbox().post(arrived);
    });
    if (!posted) --*left;
  }
  if (--*left > 0) return false;
  mail_ = Mail::arrived;
  return true;
}

}  // namespace pipit

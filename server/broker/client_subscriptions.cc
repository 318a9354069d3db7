#include "server/broker/client_subscriptions.h"

#include <algorithm>

#include "protocol/errors.h"
#include "protocol/subject.h"
#include "protocol/subject_bytes.h"
#include "protocol/to_size.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"

namespace pipit {

void ClientSubscriptions::set_limit(int64_t most) {
  limit_ = static_cast<int32_t>(std::clamp<int64_t>(most, -1, INT32_MAX));
}

SubscribeError ClientSubscriptions::check_limits(std::string_view subject) const {
  // An in-process client was checked on its calling thread.
  if (!owner_.is_client() || owner_.way() == kInProcess) return {};
  if (const uint32_t max_tokens = owner_.reactor().settings().options.max_sub_tokens;
      max_tokens > 0) {
    const ServedSubject asked = ServedSubject::of_subscription(subject);
    if (proto::count_tokens(asked.inner.empty() ? subject : asked.inner) > max_tokens)
      return {SubscribeError::Kind::no_right, proto::err::too_many_tokens(subject)};
  }
  if (limit_ >= 0 && size() >= to_size(limit_))
    return {SubscribeError::Kind::limit, std::string(proto::err::kMaxSubscriptions)};
  return {};
}

SubscribeError ClientSubscriptions::check_texts(std::string_view subject, std::string_view group,
                                                std::string_view sid) const {
  if (subject.size() > kMaxText || group.size() > kMaxText || sid.size() > kMaxText ||
      !proto::is_valid_subject(subject) || proto::has_carriage_return(group))
    return {SubscribeError::Kind::invalid, std::string(proto::err::kInvalidSubject)};
  // An admitted client always gets enough subscriptions to make requests.
  constexpr size_t kGrantedSubscriptions = 2;
  if (size() < kGrantedSubscriptions) return {};
  const std::string lack = owner_.reactor().memory().clients().check_subscription(
      owner_, subject.size() + group.size() + sid.size());
  if (lack.empty()) return {};
  return {SubscribeError::Kind::memory,
          std::string(proto::err::kNoMemoryForSubscription).append(lack)};
}

bool ClientSubscriptions::is_local(const SubscriptionRecord& sub) const {
  return owner_.way() == kInternal && sub.sid().starts_with(kLocalSid);
}

router::SubRef ClientSubscriptions::ref_of(const SubscriptionRecord& sub) const {
  return {owner_.slot(), sub.slot, sub.generation, owner_.reactor().index()};
}

ServedSubject ClientSubscriptions::served_by(const SubscriptionRecord& sub) const {
  return owner_.is_client() ? ServedSubject::of_subscription(sub.subject()) : ServedSubject();
}

void ClientSubscriptions::set_listening(const SubscriptionRecord& sub, bool on) {
  Account& account = owner_.account();
  set_entry(account, sub.subject(), sub, on, 0);
  if (const StreamImports* const imports = owner_.reactor().delivery().imports(account))
      [[unlikely]]
    for (const StreamRoute& route : imports->routes()) set_imported_entry(route, sub, on);
}

void ClientSubscriptions::set_entry(Account& account, std::string_view subject,
                                    const SubscriptionRecord& sub, bool on, uint16_t import) {
  Reactor& reactor = owner_.reactor();
  const bool by_import = import != 0;
  // A front listens like a link, so that Delivery::publish_to_links() reaches it, and no client.
  if ((owner_.is_leaf() || (owner_.cid() & kOfFronts) != 0) && !by_import)
    import = router::by_link(sub.members);
  const router::SubRef ref{owner_.slot(), sub.slot, sub.generation, reactor.index(), import};
  if (on) {
    size_t grown = 0;
    account.interest.insert(subject, sub.group(), ref, &grown);
    reactor.memory().clients().add_to_trie(owner_, sub, grown);
  } else {
    account.interest.remove(subject, sub.group(), ref);
  }
  if (InterestObserver* const observer = reactor.observer_of(account)) [[unlikely]]
    if (!is_local(sub)) observer->changed(account, change_of(subject, sub, on, by_import));
}

void ClientSubscriptions::set_imported_entry(const StreamRoute& route,
                                             const SubscriptionRecord& sub, bool on) {
  if (const std::string there = route.to_listen_to(sub.subject()); !there.empty())
    set_entry(*route.from, there, sub, on, route.id);
}

InterestChange ClientSubscriptions::change_of(std::string_view subject,
                                              const SubscriptionRecord& sub, bool on,
                                              bool by_import) const {
  // Interest that crosses an account boundary may be forwarded to any link of the other account.
  const uint64_t link = owner_.is_leaf() && !by_import ? owner_.cid() : 0;
  const uint32_t members = link == 0 || sub.queue_size == 0 ? 1 : sub.members;
  return {subject, sub.queue(), owner_.slot(), sub.slot, link, on ? members : 0};
}

void ClientSubscriptions::set_members(SubscriptionRecord& sub, uint32_t members) {
  const auto now = static_cast<uint16_t>(std::clamp<uint32_t>(members, 1, UINT16_MAX));
  if (now == sub.members) return;
  const Reactor& reactor = owner_.reactor();
  Account& account = owner_.account();
  const auto ref = [&](uint32_t count) {
    return router::SubRef{owner_.slot(), sub.slot, sub.generation, reactor.index(),
                          router::by_link(count)};
  };
  // The new entry comes first, so that a request always finds a responder.
  account.interest.insert(sub.subject(), sub.queue(), ref(now));
  account.interest.remove(sub.subject(), sub.queue(), ref(sub.members));
  sub.members = now;
  if (InterestObserver* const observer = reactor.observer_of(account))
    observer->changed(account, change_of(sub.subject(), sub, true, false));
}

void ClientSubscriptions::change_imports(const StreamImports* before, const StreamImports* now) {
  const auto apply_difference = [this](const StreamImports* all, const StreamImports* others,
                                       bool on) {
    if (all == nullptr) return;
    for (const StreamRoute& route : all->routes())
      if (others == nullptr || others->find(route.id) == nullptr)
        for_each([&](const SubscriptionRecord& sub) {
          if (!served_by(sub)) set_imported_entry(route, sub, on);
        });
  };
  apply_difference(before, now, false);
  apply_difference(now, before, true);
}

uint32_t ClientSubscriptions::visit_interest(
    const Account& account, uint32_t slot, size_t count,
    const std::function<void(const InterestChange&)>& visit) const {
  const bool is_own = &owner_.account() == &account;
  const StreamImports* const imports = owner_.reactor().delivery().imports(owner_.account());
  if (!is_own && imports == nullptr) return 0;
  return for_some(slot, count, [&](const SubscriptionRecord& sub) {
    if (served_by(sub) || is_local(sub)) return;
    if (is_own) visit(change_of(sub.subject(), sub, true, false));
    if (imports == nullptr) return;
    for (const StreamRoute& route : imports->routes()) {
      if (route.from != &account) continue;
      if (const std::string there = route.to_listen_to(sub.subject()); !there.empty())
        visit(change_of(there, sub, true, true));
    }
  });
}

}  // namespace pipit

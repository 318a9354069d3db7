#include "server/accounts/permits.h"

#include <algorithm>
#include <utility>

#include "pipit/result.h"
#include "protocol/jetstream/ack_subject.h"
#include "protocol/short_hash.h"
#include "server/accounts/permission_set.h"
#include "server/buffers/memory/estimates.h"

namespace pipit {

size_t Permits::bytes_of_client(size_t size) {
  constexpr size_t kTreeLinks = 4 * sizeof(void*), kInClients = 48, kOfAccount = 16;
  return heap_bytes(sizeof(Logins::value_type) + kTreeLinks) + kInClients +
         string_bytes(kOfAccount + size);
}

// The name of an account may have characters that a header cannot.
std::string Permits::user_of(std::string_view account, std::string_view identity) {
  return proto::short_hash(account).append(identity);
}

std::string_view Permits::identity_in(std::string_view user) {
  constexpr size_t kHashLetters = 8;
  return user.substr(std::min(kHashLetters, user.size()));
}

void Permits::set_rights(Client client, std::string_view account, std::string_view identity,
                         std::shared_ptr<const PermissionSet> rights) {
  PIPIT_ASSERT(rights->bounds_replies());
  std::string user = user_of(account, identity);
  const std::lock_guard lock(mutex_);
  const auto added = logins_.emplace(std::move(user), Login{std::move(rights), {}});
  const auto [known, is_new] = clients_.try_emplace(client, added);
  if (is_new) return;
  added->second.rate = known->second->second.rate;
  logins_.erase(std::exchange(known->second, added));
}

void Permits::set_rate(Client client, proto::Permit::Rate rate) {
  const std::lock_guard lock(mutex_);
  if (const auto known = clients_.find(client); known != clients_.end())
    known->second->second.rate = std::move(rate);
}

void Permits::remove(Client client) {
  const std::lock_guard lock(mutex_);
  if (const auto known = clients_.extract(client)) logins_.erase(known.mapped());
}

std::string Permits::issue(Client client, std::string_view subject,
                           proto::Permit::Rate rate) const {
  proto::Permit permit{server_id_, subject, {}, std::move(rate), "-"};
  const std::lock_guard lock(mutex_);
  if (const auto known = clients_.find(client); known != clients_.end())
    permit.user = known->second->first;
  return permit.text();
}

bool Permits::allows(const PermissionSet& rights, const proto::Permit& permit,
                     std::string_view source) {
  const bool is_of_consumer = permit.subject.starts_with("$JS.");
  return rights.may_publish(permit.subject) &&
         (permit.destination.empty() ||
          (is_of_consumer ? rights.may_reply_to(permit.destination)
                          : rights.may_schedule_for(permit.destination))) &&
         (source.empty() || rights.may_read(source));
}

Permits::Verdict Permits::check(const proto::Permit& permit, std::string_view source) const {
  const std::lock_guard lock(mutex_);
  Verdict verdict = Verdict::absent;
  for (auto at = logins_.lower_bound(permit.user); at != logins_.end() && at->first == permit.user;
       ++at) {
    if (allows(*at->second.rights, permit, source)) return Verdict::holds;
    verdict = Verdict::denied;
  }
  return verdict;
}

bool Permits::withholds(const proto::Message& message) const {
  if (!message.reply.starts_with(js::kAckPrefix)) return false;
  const auto permit = proto::Permit::of(message.headers());
  return permit && check(*permit) == Verdict::denied;
}

proto::Permit::Rate Permits::rate_of(const proto::Permit& permit) const {
  const std::lock_guard lock(mutex_);
  const auto found = logins_.find(permit.user);
  const bool is_present = found != logins_.end() && found->second.rate.payer == permit.rate.payer;
  return is_present ? found->second.rate : permit.rate;
}

}  // namespace pipit

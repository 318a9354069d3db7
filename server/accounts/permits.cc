#include "server/accounts/permits.h"

#include "pipit/result.h"
#include "protocol/headers.h"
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

void Permits::set_rights(Client client, std::string_view account, std::string_view identity,
                         std::shared_ptr<const PermissionSet> rights) {
  PIPIT_ASSERT(rights->bounds_replies());
  // The name of an account may have characters that a header cannot.
  std::string user = proto::short_hash(account).append(identity);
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
    known->second->second.rate = rate;
}

void Permits::remove(Client client) {
  const std::lock_guard lock(mutex_);
  if (const auto known = clients_.extract(client)) logins_.erase(known.mapped());
}

std::string Permits::issue(Client client, std::string_view subject) const {
  proto::Permit permit{server_id_, subject, {}, {}, "-"};
  const std::lock_guard lock(mutex_);
  if (const auto known = clients_.find(client); known != clients_.end()) {
    permit.user = known->second->first;
    permit.rate = known->second->second.rate;
  }
  return permit.text();
}

Permits::Verdict Permits::check(const proto::Permit& permit) const {
  const std::lock_guard lock(mutex_);
  Verdict verdict = Verdict::absent;
  for (auto at = logins_.lower_bound(permit.user); at != logins_.end() && at->first == permit.user;
       ++at) {
    const PermissionSet& rights = *at->second.rights;
    if (rights.may_publish(permit.subject) &&
        (permit.destination.empty() || rights.may_reply_to(permit.destination)))
      return Verdict::holds;
    verdict = Verdict::denied;
  }
  return verdict;
}

bool Permits::withholds(const proto::Message& message) const {
  if (!message.reply.starts_with(js::kAckPrefix)) return false;
  const auto permit = proto::Permit::parse(
      proto::header_value(message.headers(), proto::kPermitHeader).value_or(""));
  return permit && check(*permit) == Verdict::denied;
}

proto::Permit::Rate Permits::rate_of(const proto::Permit& permit) const {
  const std::lock_guard lock(mutex_);
  const auto found = logins_.find(permit.user);
  return found == logins_.end() ? permit.rate : found->second.rate;
}

}  // namespace pipit

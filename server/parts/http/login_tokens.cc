#include "server/parts/http/login_tokens.h"

#include <chrono>

#include "server/crypto/identity.h"
#include "transport/loop.h"

namespace pipit::http_api {

size_t PresentedCredentials::size() const {
  constexpr size_t kEntryBytes = 384;  // with its key and a visitor's owner
  size_t size = kEntryBytes + sizeof(PresentedCredentials) + credentials.user.size() +
                credentials.password.size() + credentials.token.size() + page.name.size();
  for (const auto& [name, value] : headers)
    size += 2 * sizeof(std::string) + name.size() + value.size();
  return size;
}

std::string LoginTokens::issue(PresentedCredentials shown, int64_t now_ns,
                               std::shared_ptr<MemoryOwner> owner) {
  const std::lock_guard lock(mutex_);
  drop_expired(now_ns);
  if (entries_.size() >= kMaxTokens || bytes_ + shown.size() > kMaxBytes) return {};
  bytes_ += shown.size();
  std::string token = make_unique_id();
  MemoryCharge charge;
  if (owner != nullptr) {
    charge = MemoryCharge(std::move(owner), MemoryKind::connections, 0);
    charge.set(shown.size());
    if (!std::exchange(sweeps_, true)) sweep_later();
  }
  entries_.emplace(token, Entry{std::move(shown), now_ns + kLifeNs, 0, std::move(charge)});
  return token;
}

void LoginTokens::sweep_later() {
  sweeper_.post_at(net::WorkerPool::Clock::now() + std::chrono::nanoseconds(kLifeNs / 12), [this] {
    const std::lock_guard lock(mutex_);
    drop_expired(net::Loop::now_ns());
    sweeps_ = !entries_.empty();
    if (sweeps_) sweep_later();
  });
}

std::optional<PresentedCredentials> LoginTokens::use(const std::string& token, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(token);
  if (found == entries_.end() || (found->second.uses == 0 && found->second.expires_ns < now_ns))
    return std::nullopt;
  ++found->second.uses;
  return found->second.shown;
}

void LoginTokens::release(const std::string& token, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(token);
  if (found == entries_.end()) return;
  --found->second.uses;
  found->second.expires_ns = now_ns + kLifeNs;
}

// Scans all tokens, at most once a second.
void LoginTokens::drop_expired(int64_t now_ns) {
  if (now_ns - looked_ns_ < kLifeNs / 60) return;
  looked_ns_ = now_ns;
  for (auto each = entries_.begin(); each != entries_.end();) {
    const Entry& entry = each->second;
    if (entry.uses > 0 || entry.expires_ns >= now_ns) {
      ++each;
      continue;
    }
    bytes_ -= entry.shown.size();
    each = entries_.erase(each);
  }
}

}  // namespace pipit::http_api

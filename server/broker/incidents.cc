#include "server/broker/incidents.h"

#include <algorithm>
#include <utility>

#include "server/broker/health_minute.h"

namespace pipit {

uint64_t Incidents::Guesser::recent(int64_t now_ns) const {
  const int64_t now = now_ns / health_minute_ns(), span = static_cast<int64_t>(by_minute.size());
  uint64_t sum = 0;
  for (int64_t each = std::max(minute - span + 1, now - span + 1); each <= minute; ++each)
    sum += by_minute[static_cast<size_t>(each % span)];
  return sum;
}

void Incidents::cut_off(const ConnectionSnapshot& client) {
  CutOff one;
  one.at_ns = client.stop_ns;
  one.name = shortened(client.name, kNameBytes);
  one.user = shortened(client.user, kNameBytes);
  one.account = shortened(client.account, kNameBytes);
  one.ip = client.ip;
  one.reason = client.reason;
  one.unsent = client.pending_bytes;
  const std::lock_guard lock(mutex_);
  one.number = ++cut_off_count_;
  cut_off_.push_back(std::move(one));
  if (cut_off_.size() > kCutOff) cut_off_.pop_front();
}

void Incidents::login_failed(std::string_view ip, std::string_view user, int64_t now_ns) {
  const int64_t minute = now_ns / health_minute_ns();
  const std::lock_guard lock(mutex_);
  auto found = std::ranges::find(guessers_, ip, &Guesser::ip);
  if (found == guessers_.end()) {
    // Whoever guesses from very many addresses must not hide who guesses very often from one.
    if (guessers_.size() == kAddresses)
      guessers_.erase(std::ranges::min_element(guessers_, {}, [&](const Guesser& each) {
        return std::pair(each.recent(now_ns), each.last_ns);
      }));
    found = guessers_.emplace(guessers_.end());
    found->ip = ip;
    found->first_ns = now_ns;
    found->minute = minute;
  }
  const auto span = static_cast<int64_t>(found->by_minute.size());
  for (int64_t each = std::max(found->minute + 1, minute - span + 1); each <= minute; ++each)
    found->by_minute[static_cast<size_t>(each % span)] = 0;
  found->minute = std::max(found->minute, minute);
  ++found->by_minute[static_cast<size_t>(found->minute % span)];
  ++found->total;
  found->last_ns = now_ns;
  std::string name = shortened(user, kNameBytes);
  if (!name.empty() && found->users.size() < kUsers &&
      std::ranges::find(found->users, name) == found->users.end())
    found->users.push_back(std::move(name));
}

void Incidents::accept_failed(int sys_errno, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  refusal_ = {sys_errno, now_ns};
}

void Incidents::reloaded(std::string error) {
  const std::lock_guard lock(mutex_);
  reload_error_ = std::move(error);
}

std::vector<Incidents::CutOff> Incidents::cut_off_since(uint64_t number) const {
  const std::lock_guard lock(mutex_);
  std::vector<CutOff> some;
  for (const CutOff& each : cut_off_)
    if (each.number > number) some.push_back(each);
  return some;
}

std::vector<Incidents::Guesser> Incidents::guessers() const {
  const std::lock_guard lock(mutex_);
  return guessers_;
}

Incidents::Refusal Incidents::last_refusal() const {
  const std::lock_guard lock(mutex_);
  return refusal_;
}

std::string Incidents::reload_error() const {
  const std::lock_guard lock(mutex_);
  return reload_error_;
}

}  // namespace pipit

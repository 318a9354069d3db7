#include "server/broker/incidents.h"

#include <algorithm>
#include <utility>

namespace pipit {

uint64_t Incidents::Failures::recent(int64_t now_ns, int64_t minute_ns) const {
  const int64_t now = now_ns / minute_ns, span = static_cast<int64_t>(by_minute.size());
  uint64_t sum = 0;
  for (int64_t each = std::max({minute - span + 1, now - span + 1, int64_t{0}}); each <= minute;
       ++each)
    sum += by_minute[static_cast<size_t>(each % span)];
  return sum;
}

void Incidents::cut_off(const ConnectionSnapshot& client, MessageCount lost) {
  using Name = Text<kNameBytes>;
  const KeptCutOff one{
      client.stop_ns,    client.reason,     client.pending_bytes, lost,
      Name(client.name), Name(client.user), Name(client.account), Text<kAddressBytes>(client.ip)};
  const std::lock_guard lock(mutex_);
  ++cut_off_count_;
  cut_off_.reserve(kCutOff);
  if (cut_off_.size() == kCutOff) cut_off_.erase(cut_off_.begin());
  cut_off_.push_back(one);
}

void Incidents::login_failed(std::string_view ip, std::string_view user, int64_t now_ns) {
  const int64_t minute = now_ns / minute_ns_;
  const Text<kAddressBytes> address(ip);
  const Text<kTriedNameBytes> name(user);
  const std::lock_guard lock(mutex_);
  guessers_.reserve(kAddresses);
  auto found = std::ranges::find(guessers_, address, &KeptGuesser::ip);
  if (found == guessers_.end()) {
    // Single failures from many addresses must not evict an address with many failures.
    if (guessers_.size() == kAddresses)
      guessers_.erase(std::ranges::min_element(guessers_, {}, [&](const KeptGuesser& each) {
        return std::pair(each.recent(now_ns, minute_ns_), each.last_ns);
      }));
    found = guessers_.emplace(guessers_.end());
    found->ip = address;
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
  for (Text<kTriedNameBytes>& each : found->users) {
    if (each.view().empty()) each = name;
    if (each == name) break;
  }
}

void Incidents::shut_out(WayIn way, std::string_view ip, int64_t now_ns) {
  const WayIn port = way.transport == Transport::websocket ? way.with(Protocol::nats) : way;
  const std::lock_guard lock(mutex_);
  auto found = std::ranges::find(outsiders_, port, &Outsider::port);
  if (found == outsiders_.end()) found = outsiders_.emplace(found);
  found->port = port;
  found->at_ns = now_ns;
  found->ip = ip;
}

void Incidents::accept_failed(int sys_errno, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  refusal_ = {sys_errno, now_ns};
}

void Incidents::reloaded(std::string error) {
  const std::lock_guard lock(mutex_);
  reload_error_ = std::move(error);
}

void Incidents::set_unapplied_streams(std::string_view account,
                                      const std::vector<UnappliedStream>& streams) {
  const std::lock_guard lock(mutex_);
  std::erase_if(unapplied_streams_,
                [account](const UnappliedStream& each) { return each.account == account; });
  unapplied_streams_.insert(unapplied_streams_.end(), streams.begin(), streams.end());
}

void Incidents::set_outdated_import(OutdatedImport outdated) {
  const std::lock_guard lock(mutex_);
  outdated_import_ = std::move(outdated);
}

void Incidents::shift_dates(int64_t step_ns) {
  const std::lock_guard lock(mutex_);
  for (KeptCutOff& each : cut_off_) each.at_ns += step_ns;
  for (Outsider& each : outsiders_) each.at_ns += step_ns;
  if (refusal_.at_ns != 0) refusal_.at_ns += step_ns;
  for (KeptGuesser& each : guessers_) {
    each.first_ns += step_ns;
    each.last_ns += step_ns;
    const int64_t minute = std::max<int64_t>(each.last_ns / minute_ns_, 0);
    const auto span = static_cast<int64_t>(each.by_minute.size());
    const auto places = static_cast<ptrdiff_t>((each.minute % span - minute % span + span) % span);
    std::rotate(each.by_minute.begin(), each.by_minute.begin() + places, each.by_minute.end());
    each.minute = minute;
  }
}

void Incidents::set_failure(const std::string& what, const std::string& why) {
  const std::lock_guard lock(mutex_);
  std::erase_if(failures_, [&what](const Failure& each) { return each.what == what; });
  if (why.empty()) return;
  if (failures_.size() == kFailures) failures_.erase(failures_.begin());
  failures_.push_back({what, why, std::chrono::steady_clock::now()});
}

std::vector<std::pair<std::string, std::string>> Incidents::failures() const {
  const auto now = std::chrono::steady_clock::now();
  std::vector<std::pair<std::string, std::string>> all;
  const std::lock_guard lock(mutex_);
  for (const Failure& each : failures_)
    if (now - each.at < std::chrono::nanoseconds(24 * 60 * minute_ns_))
      all.emplace_back(each.what, each.why);
  return all;
}

std::vector<Incidents::CutOff> Incidents::cut_off_since(uint64_t number) const {
  const std::lock_guard lock(mutex_);
  std::vector<CutOff> some;
  uint64_t its_number = cut_off_count_ - cut_off_.size();
  for (const KeptCutOff& each : cut_off_)
    if (++its_number > number)
      some.push_back({its_number, each.at_ns, std::string(each.name.view()),
                      std::string(each.user.view()), std::string(each.account.view()),
                      std::string(each.ip.view()), each.reason, each.unsent, each.lost});
  return some;
}

std::vector<Incidents::Guesser> Incidents::guessers() const {
  const std::lock_guard lock(mutex_);
  std::vector<Guesser> all;
  all.reserve(guessers_.size());
  for (const KeptGuesser& each : guessers_) {
    all.push_back({static_cast<const Failures&>(each), std::string(each.ip.view()), {}});
    for (const Text<kTriedNameBytes>& user : each.users)
      if (!user.view().empty()) all.back().users.emplace_back(user.view());
  }
  return all;
}

std::vector<Incidents::Outsider> Incidents::outsiders() const {
  const std::lock_guard lock(mutex_);
  return outsiders_;
}

Incidents::Refusal Incidents::last_refusal() const {
  const std::lock_guard lock(mutex_);
  return refusal_;
}

std::string Incidents::reload_error() const {
  const std::lock_guard lock(mutex_);
  return reload_error_;
}

std::vector<Incidents::UnappliedStream> Incidents::unapplied_streams() const {
  const std::lock_guard lock(mutex_);
  return unapplied_streams_;
}

Incidents::OutdatedImport Incidents::outdated_import() const {
  const std::lock_guard lock(mutex_);
  return outdated_import_;
}

}  // namespace pipit

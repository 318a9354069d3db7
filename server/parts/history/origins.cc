#include "server/parts/history/origins.h"

#include <functional>
#include <mutex>
#include <string>
#include <utility>

namespace pipit::fronts {

void Origins::add(const Account& account, const std::string& stream, std::function<void()> ask) {
  const std::lock_guard lock(mutex_);
  entries_[{&account, stream}] = {std::move(ask)};
}

void Origins::remove(const Account& account, const std::string& stream) {
  const std::lock_guard lock(mutex_);
  entries_.erase({&account, stream});
}

void Origins::set(const Account& account, const std::string& stream, const OriginState& state) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find({&account, stream});
  if (found == entries_.end()) return;
  if (state.known_through != found->second.state.known_through) found->second.awaited_ns = 0;
  found->second.state = state;
  found->second.is_asked = false;
}

OriginState Origins::get(const Account& account, const std::string& stream, int64_t since_ns) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find({&account, stream});
  if (found == entries_.end()) return {};
  Entry& entry = found->second;
  if (entry.state.asked_ns < since_ns && !std::exchange(entry.is_asked, true)) entry.ask();
  return entry.state;
}

bool Origins::awaits_removals(const Account& account, const std::string& stream, uint64_t seq,
                              int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find({&account, stream});
  if (found == entries_.end() || found->second.state.known_through >= seq) return false;
  Entry& entry = found->second;
  if (entry.awaited_ns == 0) entry.awaited_ns = now_ns;
  if (!std::exchange(entry.is_asked, true)) entry.ask();
  return now_ns - entry.awaited_ns < kHubPatienceNs;
}

void Origins::set_condition(const Account& account, const std::string& stream,
                            CopyCondition condition) {
  const std::lock_guard lock(mutex_);
  if (const auto found = entries_.find({&account, stream}); found != entries_.end())
    found->second.condition = std::move(condition);
}

CopyCondition Origins::condition(const Account& account, const std::string& stream) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find({&account, stream});
  return found == entries_.end() ? CopyCondition() : found->second.condition;
}

}  // namespace pipit::fronts

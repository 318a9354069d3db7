#include "server/parts/tokens/https/web_fetcher.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace pipit::web {

bool WebFetcher::get(const WebAddress& address, Done done, std::function<bool()> over) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return true;
  if (waiting_ >= max_waiting_) return false;
  const std::string name = address.origin() + address.path;
  if (!jobs_.contains(name) && !pool_.try_post([this, name] { fetch(name); })) return false;
  Job& job = jobs_.try_emplace(name, Job{address, {}}).first->second;
  job.askers.push_back({std::move(done), std::move(over)});
  ++waiting_;
  return true;
}

void WebFetcher::stop() {
  std::map<std::string, Job> dropped;  // what they hold is destroyed without the lock
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    dropped.swap(jobs_);
  }
  client_.cancel();
  pool_.stop();
}

void WebFetcher::fetch(const std::string& name) {
  std::unique_lock lock(mutex_);
  if (stopping_) return;
  std::optional<Result<std::string>> found;
  if (std::ranges::any_of(jobs_.at(name).askers,
                          [](const Asker& one) { return one.over == nullptr || !one.over(); })) {
    const WebAddress address = jobs_.at(name).address;
    lock.unlock();
    found.emplace(client_.get(address));
    lock.lock();
    if (stopping_) return;
  }
  const std::vector<Asker> askers = std::move(jobs_.at(name).askers);
  jobs_.erase(name);
  waiting_ -= askers.size();
  lock.unlock();
  if (!found) return;
  for (const Asker& one : askers) one.done(*found);
}

}  // namespace pipit::web

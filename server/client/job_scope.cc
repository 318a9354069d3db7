#include "server/client/job_scope.h"

#include <algorithm>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "server/client/client_link.h"

namespace pipit {

void JobWaits::note(const std::weak_ptr<ClientLink>& link) {
  const std::scoped_lock lock(mutex_);
  std::erase_if(links_, [&link](const std::weak_ptr<ClientLink>& each) {
    return each.expired() || (!each.owner_before(link) && !link.owner_before(each));
  });
  links_.push_back(link);
}

void JobWaits::block_this_thread() {
  std::unique_lock lock(mutex_);
  blocked_.push_back(std::this_thread::get_id());
  const std::vector<std::weak_ptr<ClientLink>> links = links_;
  lock.unlock();
  for (const auto& each : links)
    if (const auto link = each.lock()) link->tell([] {});
}

bool JobWaits::is_blocked(std::thread::id thread) const {
  const std::scoped_lock lock(mutex_);
  return std::ranges::find(blocked_, thread) != blocked_.end();
}

std::optional<std::string> call_job(const Client::OnMessage& on_job, const MessageView& job,
                                    const std::function<void()>& on_exit) {
  try {
    on_job(job);
    return std::nullopt;
  } catch (const std::exception& thrown) {
    return thrown.what();
  } catch (...) {
    if (std::current_exception() == nullptr) {  // pthread_exit(): see thread_exit.h
      on_exit();
      throw;
    }
    return "an exception that does not derive from std::exception";
  }
}

}  // namespace pipit

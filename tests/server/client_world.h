// A server with threads of its own and clients of it, as tests that use them from other threads
// need them.
#pragma once
#include <condition_variable>
#include <future>
#include <memory>
#include <mutex>
#include <string_view>
#include <thread>
#include <vector>

#include "tests/server/any_server.h"

namespace pipit::test {

// Waits for the future, and returns whether its promise was destroyed without a value.
template <class T>
bool is_abandoned(std::future<T>& future) {
  // A shared future keeps the exception alive. ThreadSanitizer cannot see the reference count of an exception, and
  // would report a race if the promise's thread freed it.
  const std::shared_future<T> kept = future.share();
  REQUIRE(kept.wait_for(kPatience) == std::future_status::ready);
  try {
    static_cast<void>(kept.get());
    return false;
  } catch (const std::future_error&) {
    return true;
  }
}

inline constexpr std::chrono::milliseconds kLong{20'000};

struct ThreadsWorld : AnyServer {
  explicit ThreadsWorld(uint32_t reactors, Options options = local_options())
      : AnyServer(with_reactors(std::move(options), reactors)) {}
  static Options with_reactors(Options options, uint32_t reactors) {
    options.reactors = reactors;
    return options;
  }
  // Connections take turns among reactors of equal load: one on each.
  std::vector<std::unique_ptr<Client>> clients(size_t count) {
    std::vector<std::unique_ptr<Client>> made;
    for (size_t i = 0; i < count; ++i) made.push_back(client());
    return made;
  }
};

inline Subscription subscribed(Client& client, std::string_view subject,
                               Client::OnMessage callback) {
  auto made = client.subscribe(subject, "", std::move(callback));
  REQUIRE_MESSAGE(made.ok(), made.error().text);
  return std::move(made).value();
}

// Something that a callback does and a test waits for.
class Tally {
 public:
  void add() {
    const std::lock_guard lock(mutex_);
    ++count_;
    changed_.notify_all();
  }
  bool reaches(size_t count) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, kPatience, [&] { return count_ >= count; });
  }
  size_t count() {
    const std::lock_guard lock(mutex_);
    return count_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  size_t count_ = 0;
};

// Publishes, and comes again while too much is under way.
inline void publish(Client& client, std::string_view subject, std::string_view payload) {
  for (;;) {
    auto result = client.publish(subject, payload);
    if (result.ok()) return;
    REQUIRE(result.error().code == Errc::slow_consumer);
    std::this_thread::yield();
  }
}

}  // namespace pipit::test

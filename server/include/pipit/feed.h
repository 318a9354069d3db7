// pipit/feed.h -- a subscription or watch whose messages a coroutine takes one by one.
//
//   auto orders = pipit::subscribe(client, "orders.>").value();
//   while (auto order = co_await pipit::next(orders)) std::cout << order.value()->payload;
//
// pipit/await.h has next() and watch(). Any thread may use a Feed. Several coroutines may wait at one
// Feed; each message goes to one of them.
#pragma once
#include <pipit/client.h>
#include <pipit/export.h>
#include <pipit/message.h>
#include <pipit/result.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>
#include <utility>

namespace pipit {

// How much may wait for next(). Further messages of a subscription are dropped, and next() returns
// Errc::slow_consumer once in their place, with their number. A watch drops nothing: it stops asking
// for entries while some are waiting.
struct FeedLimits {
  size_t messages = 65536;
  size_t bytes = size_t{64} << 20;
};

// The part of Feed that does not depend on the type of its messages. Not for programs.
class PIPIT_API FeedQueue : public std::enable_shared_from_this<FeedQueue> {
 public:
  using Item = std::shared_ptr<void>;
  // One call of next(). Whoever sets `settled` ends it; if that is the queue, it calls `take`.
  struct Reader {
    std::shared_ptr<std::atomic<bool>> settled;
    std::function<void(Result<Item>)> take;
  };

  explicit FeedQueue(FeedLimits limits) : limits_(limits) {}
  // Keeps the subscription, whose callbacks call push() and end(), until close().
  void attach(Subscription subscription);
  void push(Item item, size_t bytes);
  void end(const Error& why);
  // After attach().
  Result<void> next(std::chrono::milliseconds timeout, Reader reader);
  void close();

 private:
  struct Entry {
    Item item;    // null: messages were dropped here
    size_t size;  // its bytes, or their number
  };
  // False: the reader has to wait.
  bool serve(const Reader& reader);
  // These two run on the client's home thread.
  void wait(std::chrono::milliseconds timeout, Reader reader);
  void serve_waiting();

  const FeedLimits limits_;
  Subscription subscription_;
  std::map<uint64_t, std::weak_ptr<Reader>> waiting_;  // by the timers that own them; at home only
  std::mutex mutex_;                                   // of what follows
  std::shared_ptr<ClientLink> link_;
  std::weak_ptr<SubscriptionState> state_;
  std::deque<Entry> entries_;
  size_t bytes_ = 0;
  std::optional<Error> end_;  // follows the entries
  bool closed_ = false;
};

// T is Message, KeyValueEntry or ObjectInfo. The destructor closes the feed.
template <class T>
class Feed {
 public:
  Feed() noexcept = default;
  Feed(std::shared_ptr<FeedQueue> queue, Subscription subscription) : queue_(std::move(queue)) {
    queue_->attach(std::move(subscription));
  }
  Feed(Feed&& other) noexcept = default;
  Feed& operator=(Feed&& other) noexcept {
    Feed(std::move(other)).queue_.swap(queue_);
    return *this;
  }
  ~Feed() { close(); }

  // Closes the subscription, and drops the messages that wait. Each next() ends with Errc::closed.
  void close() noexcept {
    if (queue_ != nullptr) queue_->close();
  }
  const std::shared_ptr<FeedQueue>& queue() const noexcept { return queue_; }

 private:
  std::shared_ptr<FeedQueue> queue_;
};

// Client::subscribe() for a coroutine. It does not wait.
PIPIT_API Result<Feed<Message>> subscribe(Client& client, std::string_view subject,
                                          std::string_view queue = {},
                                          FeedLimits limits = {}) noexcept;

}  // namespace pipit

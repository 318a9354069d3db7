// pipit/feed.h -- a subscription or watch whose messages a coroutine takes one by one.
//
//   auto orders = pipit::subscribe(client, "orders.>").value();
//   while (auto order = co_await pipit::next(orders)) std::cout << order->payload;
//
// pipit/await.h has next(), watch(), read_ordered() and consume(). Any thread may use a Feed. Several
// coroutines may wait at one Feed; each message goes to one of them.
#pragma once
#include <pipit/client.h>
#include <pipit/export.h>
#include <pipit/feed_limits.h>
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

// Internal: not for programs. The part of Feed that does not depend on the type of its messages.
class PIPIT_API FeedQueue : public std::enable_shared_from_this<FeedQueue> {
 public:
  using Item = std::shared_ptr<void>;
  // One pending next(). The thread that sets `settled` completes it; the queue does so by calling `take`.
  struct Reader {
    std::shared_ptr<std::atomic<bool>> settled;
    std::function<void(Result<Item>)> take;
  };

  // `on_unread` gets the items that close() drops; it may be null.
  explicit FeedQueue(FeedLimits limits, std::function<void(const Item&)> on_unread = nullptr)
      : limits_(limits), on_unread_(std::move(on_unread)) {}
  // Keeps the subscription, whose callbacks call push() and end(), until close().
  void attach(Subscription subscription);
  // Returns false if the queue is full, and has dropped the item.
  bool push(Item item, size_t bytes);
  void end(const Error& why);
  // Call attach() first.
  Result<void> next(std::chrono::milliseconds timeout, Reader reader);
  // Returns an item to the front of the queue, because its reader was cancelled.
  void put_back(Item item);
  void close();

  // For SyncSubscription, which needs no attach().
  struct Counts {
    size_t messages = 0, bytes = 0;
    uint64_t dropped = 0;
  };
  Counts counts();
  // Whether try_take() has a result.
  bool is_ready();
  std::optional<Result<Item>> try_take();
  // Records a message that the client has dropped before it reached push().
  void note_dropped();

 private:
  struct Entry {
    Item item;    // null: messages were dropped here
    size_t size;  // the item's bytes, or the number of dropped messages
  };
  // The caller of these two holds mutex_.
  void add_gap();
  Result<Item> take_front();
  // Passes the next item or error to `reader`. Returns false if there is none yet.
  bool serve(const Reader& reader);
  // These three run on the client's home thread.
  void wait(std::chrono::milliseconds timeout, Reader reader);
  void serve_waiting();
  void drop_cancelled_readers();

  const FeedLimits limits_;
  const std::function<void(const Item&)> on_unread_;
  Subscription subscription_;
  std::map<uint64_t, std::weak_ptr<Reader>> waiting_;  // by timer number; home thread only
  size_t readers_kept_ = 0;  // left by the last drop_cancelled_readers(); home thread only
  std::mutex mutex_;         // guards the members below
  std::shared_ptr<ClientLink> link_;
  std::weak_ptr<SubscriptionState> state_;
  std::deque<Entry> entries_;
  Counts counts_;
  std::chrono::steady_clock::time_point read_at_;  // when a reader last took an item
  std::optional<Error> end_;                       // returned after the last entry
  bool closed_ = false;
};

// T is Message, KeyValueEntry or ObjectInfo. The destructor closes the feed.
template <class T>
class Feed {
 public:
  Feed() noexcept = default;
  // Internal: not for programs.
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
  // Internal: not for programs.
  const std::shared_ptr<FeedQueue>& queue() const noexcept { return queue_; }

 private:
  std::shared_ptr<FeedQueue> queue_;
};

// Client::subscribe() for a coroutine. It does not wait. From 65,536 queued messages or 8 MiB on, an
// in-process server slows publishers down as long as the feed is read, unless
// Options::no_fast_producer_stall is set. The feeds of watches and consumers drop nothing: they stop
// requesting messages while some are queued.
PIPIT_API PIPIT_ABI_TAG Result<Feed<Message>> subscribe(Client& client, std::string_view subject,
                                                        std::string_view queue = {},
                                                        FeedLimits limits = {}) noexcept;

}  // namespace pipit

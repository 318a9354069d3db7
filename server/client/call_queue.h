// CallQueue: the queue of calls that threads of the program make on a Client, and that its reactor runs.
//
// Any thread adds calls, one reactor takes them in the order in which they were added. The queue grows
// up to ClientLimits::max_pending bytes. This includes the memory of the calls themselves, so very many
// small calls are limited, too. While the CallBudget of all queues is used up, a queue takes only a few bytes.
//
// I1  Everything that adds to the queue happens under mutex_, which is held only while a message is
//     copied and pushed, never while a thread waits or a callback runs. The reactor takes calls without
//     the mutex (SpscQueue); it locks it only in shut().
// I2  After shut() nothing is added. So each call is either refused, or found by the reactor.
#pragma once
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/cancellation.h"
#include "pipit/client.h"
#include "protocol/message.h"
#include "server/broker/client_limits.h"
#include "server/buffers/memory/ledger.h"
#include "server/buffers/outgoing.h"
#include "server/client/callback_registry.h"
#include "transport/cache_line.h"
#include "transport/slab.h"
#include "transport/spsc_queue.h"

namespace pipit {

// One subscription, as its Subscription and its reactor see it. It does not own the link: one that
// a stopped server did not get to lies in the link's queue for good.
struct SubscriptionState : std::enable_shared_from_this<SubscriptionState> {
  // Settings that only Pipit's own subscriptions use.
  struct Own {
    // Called at home when the subscription is removed, unless its client is closed. May be null.
    std::function<void()> on_removed;
    // When the subscription ends, messages that have not reached the callback are returned to their consumer.
    bool gives_back = false;
    bool takes_replies = false;  // of the client's requests
    // Not null: the subscription asks for its messages, unless it is `paused`. Call this, at home, when
    // it no longer is.
    std::function<void()> on_resumed = nullptr;
    // Called like its callback, after the connection on which it had subscribed was replaced. May be null.
    std::function<void()> on_reconnected = nullptr;
    // Called like its callback, when a server over a socket has denied any publish of the client. May be null.
    std::function<void(std::string_view subject)> on_refused = nullptr;
    // It is a part of one call, such as a fetch or a listing. Its callback is then no handler of the program.
    bool of_call = false;
    // Called by Subscription::close(), on its thread, once the callback has returned. May be null. False: it could not wait for
    // something, and the next close() or the destructor calls it again.
    std::function<bool()> on_closed = nullptr;
    // The queue of a SyncSubscription; null for other subscriptions.
    std::shared_ptr<FeedQueue> sync_queue = nullptr;
  };
  SubscriptionState(std::string_view to, std::string_view as, Client::OnMessage call, Own special)
      : subject(to), queue(as), on_message(std::move(call)), own(std::move(special)) {}

  // Whether Client::drain() waits for the calls that its callback begins.
  bool acts_for_handler() const { return !own.of_call || of_handler; }

  const std::string subject, queue;
  HeldCallback<Client::OnMessage> on_message;
  // The completion callback of a drain without a time limit. The link's mutex guards it.
  std::weak_ptr<HeldCallback<std::function<void()>>> on_drained;
  const Own own;
  std::atomic<bool> closed{false};  // I2 of ClientLink
  std::atomic<uint64_t> max{0};     // close_after()
  std::atomic<bool> counts{false};  // towards the limit of its client
  std::atomic<bool> drains{false};  // drain() was called
  std::atomic<bool> behind{false};  // its Feed is read, and has a backlog: publishers should wait
  // Its callback may retain messages for a long time, so they must not pin receive buffers.
  std::atomic<bool> retains{false};
  std::atomic<std::thread::id> reader{std::thread::id()};  // of the latest SyncSubscription::next()
  bool is_remnant = false;    // it stands for a closed one, and only keeps Own::on_closed
  bool drain_asked = false;   // under the link's mutex
  bool of_handler = false;    // as in RequestOrder; set before the reactor gets it
  bool has_priority = false;  // see PriorityScope; likewise, but the reactor may clear it

  // The reactor's:
  std::shared_ptr<SubscriptionState> self;  // while it needs this
  uint32_t slot = 0, generation = 0;        // in the process
  uint64_t sid = 0;                         // over a socket
  uint32_t waiting = 0;                     // entries of the inbox
  uint64_t called = 0;                      // times
  uint64_t drain_number = 0;  // of the RequestOrder that waits for the end of drain(); 0: none
  bool live = false;          // it has a record in the table
  bool paused = false;
  bool is_dropping = false;  // an overload was reported, and the callback has not caught up since
  bool busy = false;         // see ClientLink::set_busy()
  std::function<void()> on_gone;  // like Own::on_removed, for a reader of the subscription
};

// A call that calls back once, at home: with its reply or an error, or when its time is over.
struct RequestOrder {
  // All but a request end with an Error. Errc::ok means success.
  enum class Kind : uint8_t { request, timer, flush, drain };

  Kind kind = Kind::request;
  uint64_t number = 0;
  std::chrono::milliseconds timeout{};
  HeldCallback<Client::OnReply> on_reply = {};
  // Set: it counts as a callback of that subscription, so it is not called after that was closed.
  std::optional<std::weak_ptr<SubscriptionState>> timer_of = {};
  bool to_api = false;                                   // it passes the ApiWindow
  std::shared_ptr<Cancellation> cancellation = nullptr;  // see make_cancellable()
  std::string subject =
      {};  // of a request: for its errors, and to find it when a server refuses that subject
  bool of_handler = false;         // it was begun while ClientLink::in_handler was set
  bool in_priority_scope = false;  // when it was begun

  // [reactor] See PriorityScope.
  bool has_priority() const {
    if (!timer_of) return in_priority_scope;
    const auto state = timer_of->lock();
    return kind == Kind::timer && state != nullptr && state->has_priority;
  }
  bool is_cancelled() const { return cancellation != nullptr && cancellation->is_cancelled(); }
};

// How a flush() has ended, for a thread that waits; under the link's mutex.
using FenceEnd = std::optional<Errc>;
inline constexpr const char* kFlushIsLost =
    "the connection was lost, and messages may have been lost";

struct Command {
  // The parameters of everything but a plain publish.
  struct Other {
    std::shared_ptr<SubscriptionState> subscribe;
    std::optional<RequestOrder> request;
    std::shared_ptr<FenceEnd> fence;
    std::shared_ptr<SubscriptionState> drain;  // with a `request` of that kind
    uint64_t published_before = 0;  // over a socket: RemoteState::published() at the call
  };
  proto::Message message;  // of a publish or request
  net::SlabRef slab;       // set: `message` lies there; else where the last texts did
  bool texts = false;      // `slab` is where texts lie from now on
  uint64_t size = 0;       // of memory held
  std::unique_ptr<Other> other;
};

class CallQueue {
 public:
  enum class Put : uint8_t {
    done,
    full,  // nothing was added; try again when there is room
    over,  // nothing was added; the queue is sealed
  };

  // `budget` may be null.
  CallQueue(const ClientLimits& limits, const net::SlabSource& slabs,
            std::shared_ptr<CallBudget> budget)
      : limits_(limits), budget_(std::move(budget)), area_(slabs) {}
  ~CallQueue();
  CallQueue(const CallQueue&) = delete;

  // [any thread] Adds a publish, or a request if `other` has one. `beyond`: by how many bytes the queue
  // may exceed its limit.
  Put put(const Outgoing& out, std::unique_ptr<Command::Other>& other, size_t beyond = 0);
  // [any thread] Adds a call without a message. `size`: bytes that it holds besides the call itself.
  Put put(std::unique_ptr<Command::Other>& other, size_t size);
  // [any thread] Whether there is room for one more call with a message of `size` bytes.
  bool has_room(size_t size) const;
  // [any thread] Bytes that the reactor has taken so far. Changes whenever room becomes free.
  uint64_t taken_bytes() const { return taken_bytes_.load(std::memory_order_acquire); }
  // [any thread] Bytes in the queue.
  uint64_t bytes() const {
    const uint64_t taken = taken_bytes();  // first: what was taken was sent before
    return sent_bytes_.load(std::memory_order_relaxed) - taken;
  }

  // [reactor] The number of calls in the queue.
  uint64_t count();
  // [reactor] The oldest call, valid until pop(); null: none.
  Command* front();
  const net::SlabRef& slab_of(const Command& command) const {
    return command.slab ? command.slab : texts_;
  }
  // [reactor] Requires: front() returned a call.
  void pop();
  // [reactor] Later calls are refused.
  void shut();
  // [reactor] Does the same, removes the calls that are left, and returns the requests among them.
  std::vector<RequestOrder> seal();

 private:
  using Queue = net::SpscQueue<Command>;

  // The memory of a call, without what it publishes.
  static size_t own_size(const Command::Other* other) {
    return sizeof(Command) + (other == nullptr ? 0 : sizeof(Command::Other));
  }
  // `waiting`: bytes in the queue.
  bool fits(uint64_t waiting, size_t size, size_t beyond) const;
  bool can_add(size_t size, size_t beyond);  // under mutex_
  void push(Command&& command);              // under mutex_
  // Adds `to` minus `from` to the budget. Both are rounded down to steps, so most calls cost no atomic operation.
  void move_budget(uint64_t from, uint64_t to);

  const ClientLimits& limits_;
  const std::shared_ptr<CallBudget> budget_;
  std::atomic<Queue*> queue_{nullptr};  // made when first needed

  alignas(net::kCacheLine) std::mutex mutex_;  // I1, of what follows
  ComposeArea area_;
  const std::byte* shown_ = nullptr;  // the area's slab that the reactor knows
  bool sealed_ = false;
  std::atomic<uint64_t> sent_bytes_{0};  // changed under mutex_
  uint64_t taken_seen_ = 0;              // an earlier taken_bytes_

  // The reactor's.
  alignas(net::kCacheLine) net::SlabRef texts_;
  uint64_t done_bytes_ = 0;
  std::atomic<uint64_t> taken_bytes_{0};  // done_bytes_, for other threads
};

}  // namespace pipit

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

// The state that a Subscription shares with its reactor. It must not own the link: after a server
// has stopped, an unprocessed subscription stays in the link's queue, which would form a cycle.
struct SubscriptionState : std::enable_shared_from_this<SubscriptionState> {
  // Settings that only Pipit's own subscriptions use.
  struct Own {
    // Called on the home thread when the subscription is removed, unless its client is closed. May
    // be null.
    std::function<void()> on_removed;
    // When the subscription ends, messages that have not reached the callback are returned to their consumer.
    bool gives_back = false;
    bool takes_replies = false;  // it receives the replies to the client's requests
    // Set for subscriptions that pull their messages. Call it on the home thread after clearing
    // `paused`.
    std::function<void()> on_resumed = nullptr;
    // Called after a reconnect, as a callback of the subscription. May be null.
    std::function<void()> on_reconnected = nullptr;
    // Socket clients only: called as a callback of the subscription when the server denies any
    // publish. May be null.
    std::function<void(std::string_view subject)> on_refused = nullptr;
    // The subscription serves one call, such as a fetch or a listing, so its callback is not a
    // message handler of the program.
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
  std::atomic<bool> counts{false};  // it counts towards max_subscriptions
  std::atomic<bool> drains{false};  // drain() was called
  std::atomic<bool> behind{false};  // its Feed is read, and has a backlog: publishers should wait
  // Its callback may retain messages for a long time, so they must not pin receive buffers.
  std::atomic<bool> retains{false};
  std::atomic<std::thread::id> reader{std::thread::id()};  // of the latest SyncSubscription::next()
  net::SlabRef
      request_token;          // reactor only; each retained request of a SyncSubscription shares it
  bool is_remnant = false;    // replaces a closed subscription, to keep its Own::on_closed
  bool is_posted = false;     // no server knows it: see ClientLink::post_callback()
  bool drain_asked = false;   // under the link's mutex
  bool of_handler = false;    // as in RequestOrder; set before the reactor gets it
  bool has_priority = false;  // see PriorityScope; only the reactor may clear it later

  // Only the reactor uses the members below.
  std::shared_ptr<SubscriptionState> self;  // keeps the state alive for the reactor
  uint32_t slot = 0, generation = 0;        // in-process clients only
  uint64_t sid = 0;                         // socket clients only
  uint32_t waiting = 0;                     // messages in the inboxes
  uint64_t called = 0;                      // calls of the callback so far
  // It ignores its own client until CallQueue::taken_bytes() has reached this, because those publishes came before it.
  uint64_t earlier_calls_end = 0;
  uint64_t drain_number = 0;  // of the RequestOrder that waits for the end of drain(); 0: none
  bool live = false;          // it is currently subscribed
  bool is_history = false;    // in-process clients only
  bool paused = false;
  bool is_dropping = false;  // an overload was reported, and the callback has not caught up since
  bool busy = false;         // see ClientLink::set_busy()
  std::function<void()> on_gone;  // like Own::on_removed, for a reader of the subscription
};

// A pending asynchronous call. Its callback runs once, on the home thread, with a reply, an error
// or a timeout.
struct RequestOrder {
  // Timers, flushes and drains always complete with an Error, in which Errc::ok means success.
  enum class Kind : uint8_t { request, timer, flush, drain };

  Kind kind = Kind::request;
  uint64_t number = 0;
  std::chrono::milliseconds timeout{};
  HeldCallback<Client::OnReply> on_reply = {};
  // If set, the callback belongs to this subscription, and does not run after the subscription is
  // closed.
  std::optional<std::weak_ptr<SubscriptionState>> timer_of = {};
  bool to_api = false;                                   // it passes the ApiWindow
  std::shared_ptr<Cancellation> cancellation = nullptr;  // see make_cancellable()
  std::string subject =
      {};  // of a request: for its errors, and to find it when a server refuses that subject
  bool of_handler = false;         // it was begun while ClientLink::in_handler was set
  bool in_priority_scope = false;  // it was begun inside an active PriorityScope

  // [reactor] See PriorityScope.
  bool has_priority() const {
    if (!timer_of) return in_priority_scope;
    const auto state = timer_of->lock();
    return kind == Kind::timer && state != nullptr && state->has_priority;
  }
  bool is_cancelled() const { return cancellation != nullptr && cancellation->is_cancelled(); }
};

// The result of a flush(), for the blocked thread. The link's mutex guards it.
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
    uint64_t api_request =
        0;  // the number of a pending request that has yet to enter the ApiWindow
    uint64_t published_before = 0;  // over a socket: RemoteState::published() at the call
  };
  proto::Message message;  // of a publish or request
  net::SlabRef slab;       // holds `message`; null: the current shared slab does
  bool texts = false;      // `slab` becomes the current shared slab
  uint64_t size = 0;       // bytes of memory that it holds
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
  Put put(std::unique_ptr<Command::Other>& other, size_t size, size_t beyond = 0);
  // [any thread] Whether there is room for one more call with a message of `size` bytes.
  bool has_room(size_t size) const;
  // [any thread] Bytes that the reactor has taken so far. Changes whenever room becomes free.
  uint64_t taken_bytes() const { return taken_bytes_.load(std::memory_order_acquire); }
  // [any thread] Bytes in the queue.
  uint64_t bytes() const {
    const uint64_t taken = taken_bytes();  // read first, so that it cannot exceed sent_bytes_
    return sent_bytes_.load(std::memory_order_relaxed) - taken;
  }

  // [reactor] Call this after queuing a publish of the reactor's own thread, whose later calls must not overtake it.
  void note_home_publish() { home_publishes_end_ = sent_bytes_.load(std::memory_order_relaxed); }
  // [reactor] The value of taken_bytes() at which these publishes have run; 0 if none is queued.
  uint64_t home_publishes_end() const {
    return home_publishes_end_ > done_bytes_ ? home_publishes_end_ : 0;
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

  alignas(net::kCacheLine) std::mutex mutex_;  // guards the members below: see I1
  ComposeArea area_;
  const std::byte* shown_ = nullptr;  // the latest shared slab passed to the reactor
  bool sealed_ = false;
  std::atomic<uint64_t> sent_bytes_{0};  // changed under mutex_
  uint64_t taken_seen_ = 0;              // an earlier taken_bytes_

  // Only the reactor uses the members below.
  alignas(net::kCacheLine) net::SlabRef texts_;
  uint64_t done_bytes_ = 0, home_publishes_end_ = 0;
  std::atomic<uint64_t> taken_bytes_{0};  // done_bytes_, for other threads
};

}  // namespace pipit

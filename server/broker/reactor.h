// Reactor: one thread's share of the broker: its endpoints, timers, mailbox, match cache, dirty
// list and counters. It knows no loop, and is given its clock: ReactorLoop (or a test) calls turn().
//
// A turn: mail from other reactors, posted tasks, due timers, what in-process clients ask for and
// their callbacks; then what was staged for others is published, dirty endpoints are flushed, the
// program is told of events, finished endpoints are destroyed. One thread, but mailbox().post() and
// doorbell().
//
// Messages keep their order across reactors (mailbox.h) if everybody who hands over something new
// calls take_mail() before, and mailbox().publish() before anything leaves: bytes or callbacks.
//
// Ownership: an endpoint with its subscriptions, buffers and timers belongs to its reactor. Other threads hold a SubRef
// or an Origin, never a pointer, and reach the reactor by a posted task: new sockets, login decisions, monitoring, the
// Settings of a reload, and the stop. Reactor 0 also owns the listeners and the monitoring port.
//
// Nothing is written while a read is processed, except to a subscriber that has Connection::kEarlyFlush bytes pending.
// The mailbox closes when the reactor ends. post() then returns false, so a socket that is handed over too late still
// belongs to the caller.
#pragma once
#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "protocol/instant.h"
#include "protocol/peer_time.h"
#include "server/broker/backpressure/disk_waits.h"
#include "server/broker/backpressure/memory_guard.h"
#include "server/broker/delivery.h"
#include "server/broker/endpoint.h"
#include "server/broker/event_queue.h"
#include "server/broker/extensions.h"
#include "server/broker/settings.h"
#include "server/broker/stats.h"
#include "server/buffers/inbound.h"
#include "server/buffers/outbound.h"
#include "server/buffers/outgoing.h"
#include "server/buffers/shared_text.h"
#include "server/crypto/identity.h"
#include "server/threads/doorbell.h"
#include "server/threads/mailbox.h"
#include "server/threads/pulse.h"
#include "server/threads/thread_owner.h"
#include "transport/timer_heap.h"

namespace pipit {

struct Broker;

struct ReactorCounters {
  std::deque<Traffic> traffic;  // by Account::index; each stays where it is
  uint64_t slow_consumers = 0, stale_connections = 0, stalled_clients = 0;
  uint64_t slow_links = 0;  // of slow_consumers
  DiskWaits disk_waits;
  uint64_t dropped_msgs = 0;  // for clients that read too slowly
  uint64_t matches = 0, fanout_sum = 0, fanout_max = 0;
  SubjectTally unheard;    // messages of clients that no subscription, stream or import matched
  SubjectTally forbidden;  // publishes and subscriptions that the permissions did not allow

  Traffic& traffic_of(const Account& account) {
    if (traffic.size() <= account.index) traffic.resize(account.index + 1);
    return traffic[account.index];
  }
  void count_fanout(uint64_t n) {
    ++matches;
    fanout_sum += n;
    fanout_max = std::max(fanout_max, n);
  }
};

// Whose new JetStream requests and acknowledged MQTT publishes a reactor ignores, because they are about to be closed.
struct RequestRefusal {
  bool is_for_all = false;        // the server stops
  std::vector<uint64_t> clients;  // sorted cids of those whose turn has come in lame duck mode

  bool covers(uint64_t cid) const {
    return is_for_all || (!clients.empty() && std::ranges::binary_search(clients, cid));
  }
};

class Reactor {
 public:
  using Clock = int64_t (*)();  // monotonic nanoseconds
  using Done = std::function<void()>;
  // Of a closed client's subscriptions: a million of them at once would keep everybody waiting.
  static constexpr size_t kDropsPerTurn = 2048;
  // `mail_capacity`: see Mailbox.
  Reactor(Broker& broker, uint16_t index, uint32_t reactors, std::function<void()> wake,
          Clock clock, Random random = Random(), uint32_t mail_capacity = 0);
  ~Reactor();
  Reactor(const Reactor&) = delete;

  // Where a new endpoint will live. Either add() or give_back() follows.
  uint32_t take_slot();
  void give_back(uint32_t slot) { free_slots_.push_back(slot); }
  // Owns `endpoint` from now on, until it has finished closing.
  void add(std::unique_ptr<Endpoint> endpoint);

  // The program was called from in here and has not returned.
  bool in_callback() const {
    return (local_clients_ != nullptr && local_clients_->opening()) || delivery_.busy();
  }

  void turn();
  // False: there is something to do, do not sleep. True: the reactor counts as asleep until the
  // next call that reaches it.
  bool prepare_sleep();
  // First thing in every call from outside: after a sleep, takes part in the epoch again.
  void awake() {
    if (asleep_) wake_up();
  }
  // The same for a call of the program on this thread, perhaps between two turns: one follows.
  void enter() {
    if (!asleep_) return;
    wake_up();
    mailbox_.wake();
  }
  // prepare_sleep() said yes, and nobody called since.
  bool asleep() const { return asleep_; }
  // The loop has done all of a turn. That began when the reactor woke up or, without a sleep, at the end of the turn before.
  void end_turn(int64_t end_ns);
  // The time until the next turn() is the program's, and belongs to no turn.
  void skip_time_between_turns() { turn_began_ns_ = 0; }
  // By the clock, in this minute and the one before.
  uint64_t longest_turn_us() const;
  // When to be called again at the latest.
  int64_t next_deadline_ns() const;

  // [any thread] Posts `step` to each reactor of the server. Afterwards this reactor delivers all that they had published by
  // the end of their steps, and calls and destroys `then`. If a reactor has ended, `then` is never called.
  void visit_all(std::function<void(Reactor&)> step, Done then);
  // The same for a step that may take several turns. It calls its Done once, on its reactor and outside a delivery.
  void visit_all(const std::function<void(Reactor&, const Done&)>& step, Done then);

  // Closes what is a client's, as the server stops; the rest goes on.
  void close_clients();
  // Closes every connection; the reactor is idle once connection_count() is 0.
  void close_all(proto::CloseReason reason);
  // For a reactor that never turns again, instead of close_all(). Afterwards no endpoint sends, receives or subscribes.
  void abandon_endpoints();
  size_t connection_count() const { return open_; }
  // Without the server's own: by which new ones are placed.
  size_t client_count() const { return open_ - own_; }
  RequestRefusal& refusal() { return refusal_; }
  ReactorSnapshot snapshot(const SnapshotRequest& request) const;
  // The same in steps. add_connections() does the work of one turn from `at` on. True: it has added the last connection, and
  // `at` is at the beginning again.
  ReactorSnapshot snapshot_of_counters(const SnapshotRequest& request) const;
  bool add_connections(ReactorSnapshot& s, const SnapshotRequest& request, SnapshotPlace& at) const;

  // For Endpoint and Delivery.
  // Has work() of this endpoint called once, late in this turn or in the next one. Call it once for each work().
  void work_soon(Endpoint& worker) { due_workers_.push_back(&worker); }
  size_t slot_count() const { return slots_.size(); }
  Endpoint* at(uint32_t slot) { return slot < slots_.size() ? slots_[slot].get() : nullptr; }
  Endpoint* find(const Origin& origin) {
    Endpoint* c = at(origin.slot);
    return c != nullptr && c->cid() == origin.cid && !c->closing() ? c : nullptr;
  }
  // Null: no client of this reactor has that number. Looks at the numbers of all of them.
  Endpoint* find_client(uint64_t cid) {
    const auto found = std::ranges::find_if(
        cids_, [cid](uint64_t each) { return (each & ~kClientFlags) == (cid & ~kClientFlags); });
    Endpoint* const client = at(static_cast<uint32_t>(found - cids_.begin()));
    return client != nullptr && client->is_client() && !client->closing() ? client : nullptr;
  }
  // The same for connections with other servers, by the number that /leafz shows or by their cid().
  Endpoint* find_link(uint64_t number);
  void mark_dirty(Endpoint& endpoint) {
    if (endpoint.dirty) return;
    endpoint.dirty = true;
    dirty_.push_back(&endpoint);
  }
  // Writes what waits for clients on sockets before the turn ends. May be called inside a delivery.
  void flush_clients_early(const std::function<void()>& after_each);
  void hold_congested(Endpoint& endpoint);
  // Call it at the end of each publish. Pauses `publisher`, which may be null, if another reactor is behind or memory is short.
  [[gnu::always_inline]] void apply_backpressure(Endpoint* publisher) {
    if (publisher != nullptr && mailbox_.congested()) [[unlikely]]
      hold_congested(*publisher);
    memory_.check(publisher);
  }
  // More is published to streams than the disk has taken.
  bool disk_is_behind() const;
  // Delivers what other reactors have sent, up to now. Not inside a delivery.
  void take_mail() {
    if (mailbox_.has_mail()) mailbox_.drain([this](MailItem& item) { delivery_.handle(item); });
  }
  // All endpoints, also those that are closing.
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const auto& endpoint : slots_)
      if (endpoint != nullptr) visit(std::as_const(*endpoint));
  }
  // The clients in `count` slots from `from` on. Returns the slot to go on with; 0: these were the last.
  template <class Visit>
  size_t for_some_clients(size_t from, size_t count, Visit&& visit) const {
    const size_t end = std::min(from + count, slots_.size());
    for (; from < end; ++from)
      if (const Endpoint* const each = slots_[from].get();
          each != nullptr && each->is_client() && !each->closing())
        visit(*each);
    return end == slots_.size() ? 0 : end;
  }
  void remember_closed(const Endpoint& endpoint);
  // Closes a client that has left. If many leave at once, it is paused, and closed in one of the next turns.
  void close_departed(Endpoint& client, proto::CloseReason reason);
  void bury(Endpoint& endpoint);
  // Unique among the subscriptions of this reactor, 2^32 subscriptions long.
  uint32_t next_generation() { return ++generation_; }

  Broker& broker() { return broker_; }
  uint16_t index() const { return index_; }
  int64_t now_ns() const { return now_ns_; }
  Instant now() const { return Instant(now_ns_); }
  // now_ns() as it was while the sockets were last read, before this turn.
  int64_t polled_ns() const { return polled_ns_; }
  // When so much time will have passed; more than a century is for ever. By the clock, as the turn
  // may have begun long ago.
  int64_t after(int64_t delay_ns) const {
    return delay_ns < net::TimerHeap::kNever / 2 ? clock_() + delay_ns : net::TimerHeap::kNever;
  }
  // Deadlines that wait for a peer use one of the next three, so that a pause of the server does not count against the peer.
  // Fires `timer` when the peer has had `span_ns` from now on.
  void await_peer(net::Timer& timer, int64_t span_ns) {
    timers().arm_for_peer(timer, after(span_ns), span_ns);
  }
  // For the handler of a timer whose wait began earlier. True: the peer has time left, and `timer` will fire again.
  bool keeps_waiting(net::Timer& timer, PeerWait wait);
  PeerTime& peer_time() { return peer_time_; }
  // What holds for this reactor: as reloaded last, or nearly so.
  const Settings& settings() const { return *settings_; }
  void take_settings();
  // The streams that `account` imports are others now.
  void take_imports(const Account& account);
  // Calls Endpoint::check_login() of all endpoints.
  void check_logins();
  bool tracing() const { return tracing_; }
  Mailbox& mailbox() { return mailbox_; }
  Delivery& delivery() { return delivery_; }
  EventQueue& events() { return events_; }
  const std::shared_ptr<Doorbell>& doorbell() const { return doorbell_; }  // [any thread]
  ComposeArea& compose_area() { return compose_area_; }
  // Both are null until a folder above sets them. The reactor destroys them after its endpoints.
  std::unique_ptr<LocalClients>& local_clients() { return local_clients_; }
  std::unique_ptr<InterestObserver>& interest_observer() { return interest_observer_; }
  // The same for the service of history, and that of presence.
  std::unique_ptr<SubscriptionService>& history() { return services_[0]; }
  std::unique_ptr<SubscriptionService>& presence() { return services_[1]; }
  std::unique_ptr<SubscriptionService>& service_of(const ServedSubject& served) {
    return served.kind == ServedSubject::Kind::presence ? presence() : history();
  }
  const std::array<std::unique_ptr<SubscriptionService>, 2>& services() const { return services_; }
  // Null if changes of this account's subscriptions need no report.
  InterestObserver* observer_of(const Account& account) const {
    InterestObserver* const observer = interest_observer_.get();
    return observer != nullptr && observer->observes(account) ? observer : nullptr;
  }
  net::TimerHeap& timers() {
    PIPIT_ASSERT(owner().allows_caller());
    return timers_;
  }
  // turn() claims it, and so does a loop while it serves the sockets.
  ThreadOwner& owner() { return mailbox_.owner(); }
  Pulse& pulse() { return pulse_; }
  MemoryGuard& memory() { return memory_; }
  net::SlabPool& slabs() { return memory_.slabs(); }
  ChunkPool& chunks() { return chunks_; }
  SharedText& shared_text() { return shared_text_; }
  ReadArea& read_area() { return read_area_; }
  Random& random() { return random_; }
  PermissionCache& verdicts() { return verdicts_; }
  ReactorCounters& counters() { return counters_; }

 private:
  void wake_up();
  void flush_dirty();
  void clear_graveyard();
  void close_counted(Endpoint& client, proto::CloseReason reason);
  void close_some_departed();
  bool may_resume() const {
    return !congested_.empty() && !mailbox_.congested() && !memory_.pauses_publishers();
  }
  void resume_congested();
  void close_surplus();
  void look_for_clock_step();

  Broker& broker_;
  std::shared_ptr<const Settings> settings_;
  const uint16_t index_;
  bool tracing_;
  const Clock clock_;
  int64_t now_ns_;
  int64_t polled_ns_ = 0;
  int64_t turn_began_ns_ = 0;  // 0: with turn()
  RecentPeak longest_turn_us_;
  int64_t clock_look_ns_ = 0;  // when to look for a step of the system's clock
  int64_t clock_offset_ns_;    // that its endpoints know of
  uint32_t generation_ = 0;
  bool asleep_ = true;  // and so not in the epoch, until the first turn
  net::TimerHeap timers_;
  // These outlive the members below, whose destructors may look for an endpoint.
  std::vector<std::unique_ptr<Endpoint>> slots_;
  std::vector<uint64_t> cids_;  // by slot, of who is or was there
  std::vector<uint32_t> free_slots_;
  std::vector<Endpoint*> due_workers_, working_;  // for the next turn, and of this one
  std::vector<Endpoint*> dirty_, flushing_;
  std::vector<Origin> congested_;
  std::vector<uint32_t> graveyard_;
  struct Departed {
    Origin client;
    proto::CloseReason reason;
  };
  std::vector<Departed> departed_;  // the oldest first
  MemoryGuard memory_;
  ReadArea read_area_{slabs()};
  SharedText shared_text_{slabs()};
  ChunkPool chunks_{&slabs()};
  Random random_;
  PermissionCache verdicts_;
  Mailbox mailbox_;
  ReactorCounters counters_;
  Delivery delivery_;
  std::unique_ptr<InterestObserver> interest_observer_;
  const std::shared_ptr<Doorbell> doorbell_;
  ComposeArea compose_area_{slabs()};
  std::unique_ptr<LocalClients> local_clients_;
  std::array<std::unique_ptr<SubscriptionService>, 2> services_;
  EventQueue events_;
  size_t closing_work_ = 0;  // of this turn; dropping one subscription counts 1
  size_t open_ = 0, own_ = 0;
  RequestRefusal refusal_;
  Pulse pulse_;
  PeerTime peer_time_;
};

}  // namespace pipit

#include "server/broker/reactor.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "protocol/go_duration.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/broker/link_id.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/threads/callback_scope.h"

namespace pipit {
namespace {

// What may be remembered of closed connections: the names and subjects in it are the clients' to
// choose.
constexpr size_t kClosedBytes = 16 * 1024 * 1024;

}  // namespace

Reactor::Reactor(Broker& broker, uint16_t index, uint32_t reactors, std::function<void()> wake,
                 Clock clock, Random random, uint32_t mail_capacity)
    : broker_(broker),
      settings_(broker.settings()),
      index_(index),
      tracing_(broker.log.trace()),
      clock_(clock),
      now_ns_(clock()),
      clock_offset_ns_(broker.clock.look()),
      memory_(*this, broker.memory, reactors),
      random_(random),
      mailbox_(index, reactors, std::move(wake), mail_capacity),
      delivery_(*this),
      doorbell_(std::make_shared<Doorbell>([this] { mailbox_.wake(); })),
      events_(broker.options.on_event),
      lame_duck_timer_(*this, &Reactor::on_lame_duck_timer) {
  // A stream on another reactor pauses a publisher only when the mail has arrived.
  if (memory_.has_limit())
    mailbox_.limit_bytes(sizes::kMail.within(broker.memory.limit(), INT32_MAX, reactors));
}

Reactor::~Reactor() { timers_.cancel(lame_duck_timer_); }

void Reactor::take_settings() {
  const std::shared_ptr<const Settings> before = std::exchange(settings_, broker_.settings());
  tracing_ = broker_.log.trace();
  for (size_t i = 0; i < slots_.size(); ++i)
    if (slots_[i] != nullptr && !slots_[i]->closing()) slots_[i]->on_settings(*before);
  for (const auto& service : services_)
    if (service != nullptr) service->on_settings();
  verdicts_.clear();
  close_surplus();
  delivery_.drop_idle_caches();
}

void Reactor::take_imports(const Account& account) {
  awake();
  const std::shared_ptr<const StreamImports> before = delivery_.change_imports(account);
  const StreamImports* const now = delivery_.imports(account);
  if (before.get() == now) return;
  for (const auto& endpoint : slots_)
    if (endpoint != nullptr && &endpoint->account() == &account)
      endpoint->subscriptions().change_imports(before.get(), now);
}

void Reactor::check_logins() {
  for (size_t i = 0; i < slots_.size(); ++i)
    if (slots_[i] != nullptr && !slots_[i]->closing()) slots_[i]->check_login();
}

void Reactor::look_for_clock_step() {
  clock_look_ns_ = now_ns_ + kClockStepNs;
  const int64_t offset_ns = broker_.clock.look();
  if (const int64_t step_ns = broker_.clock.take_steps_ns(); step_ns != 0)
    broker_.log.line(
        LogLevel::warning,
        std::string("The system's clock was set ") + (step_ns > 0 ? "forward by " : "back by ") +
            proto::format_go_duration((std::abs(step_ns) + kNsPerMs / 2) / kNsPerMs * kNsPerMs));
  if (std::exchange(clock_offset_ns_, offset_ns) == offset_ns) return;
  for (size_t i = 0; i < slots_.size(); ++i)
    if (slots_[i] != nullptr && !slots_[i]->closing()) slots_[i]->on_clock_step();
}

void Reactor::close_surplus() {
  for (size_t i = 0; i < slots_.size() && broker_.surplus.load(std::memory_order_relaxed) > 0;
       ++i) {
    if (slots_[i] == nullptr || slots_[i]->closing()) continue;
    // Another reactor may have taken the last one meanwhile.
    if (broker_.surplus.fetch_sub(1, std::memory_order_relaxed) <= 0 ||
        !slots_[i]->close_as_surplus())
      broker_.surplus.fetch_add(1, std::memory_order_relaxed);
  }
}

uint32_t Reactor::take_slot() {
  if (free_slots_.empty()) {
    slots_.emplace_back();
    return static_cast<uint32_t>(slots_.size() - 1);
  }
  const uint32_t slot = free_slots_.back();
  free_slots_.pop_back();
  return slot;
}

void Reactor::add(std::unique_ptr<Endpoint> endpoint) {
  if (endpoint->works()) workers_.push_back(endpoint.get());
  if (!endpoint->is_client()) ++own_;
  cids_.resize(slots_.size());
  cids_[endpoint->slot()] = endpoint->cid();
  slots_[endpoint->slot()] = std::move(endpoint);
  memory_.clients().count_endpoints(++open_);
}

void Reactor::turn() {
  awake();
  polled_ns_ = std::exchange(now_ns_, clock_());
  if (now_ns_ >= clock_look_ns_) [[unlikely]]
    look_for_clock_step();
  // Who posted them may have seen what the mailbox still has for clients of this reactor.
  const Mailbox::Tasks tasks = mailbox_.take_posted();
  take_mail();
  for (const auto& task : tasks) task();
  timers_.run(now_ns_);
  if (local_clients_ != nullptr) local_clients_->turn();
  working_.swap(due_workers_);
  for (Endpoint* worker : working_) worker->work();
  working_.clear();
  memory_.turn(now_ns_);
  // Publishing before flushing: a PONG must not leave while what came before it is still staged.
  mailbox_.publish();
  if (may_resume()) resume_congested();
  flush_dirty();
  if (!events_.empty()) {
    const CallbackScope scope;
    events_.tell();
  }
  if (!graveyard_.empty()) clear_graveyard();
  broker_.epoch.quiescent(index_);
}

// Who has many subscriptions left stays for another turn.
void Reactor::clear_graveyard() {
  std::vector<uint32_t> waiting;
  size_t left = kDropsPerTurn;
  for (const uint32_t slot : graveyard_) {
    Endpoint& endpoint = *slots_[slot];
    const size_t had = endpoint.subscriptions().size();
    const bool none = endpoint.drop_subscriptions(left);
    left -= had - endpoint.subscriptions().size();
    if (none) {
      if (endpoint.works()) {
        std::erase(workers_, &endpoint);
        std::erase(due_workers_, &endpoint);
      }
      if (!endpoint.is_client()) --own_;
      slots_[slot].reset();
      free_slots_.push_back(slot);
      memory_.clients().count_endpoints(--open_);
    } else {
      waiting.push_back(slot);
    }
  }
  graveyard_.swap(waiting);
}

void Reactor::flush_dirty() {
  while (!dirty_.empty()) {
    flushing_.swap(dirty_);
    for (Endpoint* endpoint : flushing_) {
      endpoint->dirty = false;
      endpoint->flush();
      memory_.check();
    }
    flushing_.clear();
  }
}

// A link may be collecting the subscriptions of the message under way. The list may grow meanwhile.
void Reactor::flush_clients_early(const std::function<void()>& after_each) {
  for (const std::vector<Endpoint*>* list : {&flushing_, &dirty_})
    for (size_t i = 0; i < list->size(); ++i)
      if (Endpoint& each = *(*list)[i];
          each.dirty && each.is_client() && each.way() != kInProcess) {
        each.flush();
        after_each();
      }
}

void Reactor::hold_congested(Endpoint& endpoint) {
  if (endpoint.pauses().has(Pause::congestion)) return;
  congested_.push_back({endpoint.cid(), endpoint.slot(), index_});
  endpoint.pauses().pause(Pause::congestion);
}

bool Reactor::disk_is_behind() const {
  return std::any_of(workers_.begin(), workers_.end(),
                     [](const Endpoint* worker) { return worker->is_behind(); });
}

void Reactor::resume_congested() {
  std::vector<Origin> waiting;
  waiting.swap(congested_);
  for (const Origin& origin : waiting)
    if (Endpoint* endpoint = find(origin)) endpoint->pauses().resume(Pause::congestion);
  mailbox_.publish();
}

bool Reactor::prepare_sleep() {
  if (!dirty_.empty() || !graveyard_.empty() || !events_.empty()) return false;
  if (local_clients_ != nullptr && local_clients_->busy()) return false;
  if (std::any_of(due_workers_.begin(), due_workers_.end(),
                  [](const Endpoint* worker) { return worker->busy(); }))
    return false;
  // There is room again since this turn looked: nobody else will wake us for that.
  if (may_resume()) return false;
  if (!mailbox_.prepare_sleep()) return false;
  if (!doorbell_->prepare_sleep()) {
    mailbox_.woke();
    return false;
  }
  broker_.epoch.offline(index_);
  asleep_ = true;
  return true;
}

void Reactor::wake_up() {
  asleep_ = false;
  now_ns_ = clock_();
  mailbox_.woke();
  doorbell_->woke();
  broker_.epoch.online(index_);
}

int64_t Reactor::next_deadline_ns() const { return timers_.next_deadline_ns(); }

void Reactor::close_clients() {
  if (local_clients_ != nullptr) local_clients_->shut();
  for (size_t i = 0; i < slots_.size(); ++i)
    if (slots_[i] != nullptr && slots_[i]->is_client())
      slots_[i]->close(proto::CloseReason::server_shutdown);
}

void Reactor::close_all(proto::CloseReason reason) {
  if (reason == proto::CloseReason::server_shutdown && local_clients_ != nullptr)
    local_clients_->shut();
  for (size_t i = 0; i < slots_.size(); ++i)
    if (slots_[i] != nullptr) slots_[i]->close(reason);
}

void Reactor::lame_duck(int64_t grace_ns, int64_t duration_ns) {
  for (auto& connection : slots_)
    if (connection != nullptr) connection->send_lame_duck();
  // As nats-server: spread over what is left after the grace period, at most a second apart.
  const int64_t left = duration_ns > grace_ns ? duration_ns - grace_ns : kNsPerSecond;
  const auto count = static_cast<int64_t>(std::max<size_t>(open_, 1));
  lame_duck_step_ns_ = std::clamp<int64_t>(left / count, kNsPerMs, kNsPerSecond);
  lame_duck_batch_ =
      std::max<size_t>(to_size(count * lame_duck_step_ns_ / std::max<int64_t>(left, 1)), 1);
  timers_.arm(lame_duck_timer_, after(grace_ns));
}

void Reactor::on_lame_duck_timer() {
  std::vector<Endpoint*> open;
  for (auto& connection : slots_)
    if (connection != nullptr && !connection->closing() && connection->is_client())
      open.push_back(connection.get());
  for (size_t n = 0; n < lame_duck_batch_ && !open.empty(); ++n) {
    const size_t pick = to_size(random_.below(open.size()));
    open[pick]->close(proto::CloseReason::server_shutdown);
    open[pick] = open.back();
    open.pop_back();
  }
  if (!open.empty()) timers_.arm(lame_duck_timer_, after(lame_duck_step_ns_));
}

void Reactor::remember_closed(const Endpoint& endpoint) {
  const size_t max = settings().options.max_closed_clients;
  if (max == 0) return;
  // The list of a connection with very many subscriptions would outweigh everything else here.
  closed_.push_back(endpoint.snapshot(endpoint.subscriptions().size() <= 256));
  closed_bytes_ += closed_.back().bytes();
  const uint64_t reactors = std::max(broker_.options.reactors, 1U);
  const uint64_t max_bytes =
      sizes::kClosedConnections.within(broker_.memory.limit(), kClosedBytes, reactors);
  while (closed_.size() > max || closed_bytes_ > max_bytes) {
    closed_bytes_ -= closed_.front().bytes();
    closed_.pop_front();
  }
}

void Reactor::bury(Endpoint& endpoint) { graveyard_.push_back(endpoint.slot()); }

Endpoint* Reactor::find_link(uint64_t number) {
  const auto found = std::ranges::find_if(slots_, [number](const auto& each) {
    return each != nullptr && each->is_link() && !each->closing() &&
           shown_number(each->cid()) == shown_number(number);
  });
  return found == slots_.end() ? nullptr : found->get();
}

ReactorSnapshot Reactor::snapshot(const SnapshotRequest& request) const {
  ReactorSnapshot s = snapshot_of_counters(request);
  add_connections(s, request, 0, slots_.size());
  return s;
}

ReactorSnapshot Reactor::snapshot_of_counters(const SnapshotRequest& request) const {
  ReactorSnapshot s;
  for (const Traffic& each : counters_.traffic) s.traffic += each;
  s.traffic_of_accounts.assign(counters_.traffic.begin(), counters_.traffic.end());
  s.slow_consumers = counters_.slow_consumers;
  s.slow_links = counters_.slow_links;
  s.stale_connections = counters_.stale_connections;
  s.stalled_clients = counters_.stalled_clients;
  s.disk_waits = counters_.disk_waits.figures();
  s.dropped_msgs = counters_.dropped_msgs;
  s.unheard_msgs = counters_.unheard.count;
  s.permission_violations = counters_.forbidden.count;
  s.matches = counters_.matches;
  s.fanout_sum = counters_.fanout_sum;
  s.fanout_max = counters_.fanout_max;
  const router::CacheStats cache = delivery_.cache_stats();
  s.cache_lookups = cache.lookups;
  s.cache_hits = cache.hits;
  s.cache_entries = cache.entries;
  if (request.closed) s.closed.assign(closed_.begin(), closed_.end());
  return s;
}

size_t Reactor::add_connections(ReactorSnapshot& s, const SnapshotRequest& request, size_t from,
                                size_t count) const {
  const size_t end = std::min(from + count, slots_.size());
  for (; from < end; ++from) {
    const Endpoint* const connection = slots_[from].get();
    if (connection == nullptr || connection->closing()) continue;
    // The subscriptions of a hub arrive before its first PONG. Until then its link does not count as connected.
    if (connection->is_link() &&
        ((connection->cid() & kOfHub) == 0 || connection->stats().rtt_ns != 0)) {
      ++s.leaf_links;
      if (request.links) s.links.push_back(connection->snapshot(request.subscriptions));
    }
    if (!connection->is_client()) continue;
    ++s.connections;
    if (request.open) s.open.push_back(connection->snapshot(request.subscriptions));
    if (request.sums) {
      s.open_traffic += connection->stats().traffic();
      s.open_pending_bytes += connection->pending_bytes();
      s.open_subscriptions += connection->subscriptions().size();
    }
  }
  return end == slots_.size() ? 0 : end;
}

}  // namespace pipit

#include "server/broker/backpressure/memory_guard.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "protocol/to_size.h"
#include "server/broker/backpressure/slow_consumer.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/buffers/budget/limit_sizes.h"

namespace pipit {
namespace {

constexpr int64_t kReportEveryNs = 10 * kNsPerMs;     // while the reactor is busy
constexpr int64_t kWatchPressureNs = 100 * kNsPerMs;  // while idle and short of memory
constexpr int64_t kReturnEveryNs = 2 * kNsPerSecond;  // spare memory
constexpr uint64_t kKeptWhenIdle = 2 * 1024 * 1024;   // of slabs, and of matches, by all reactors

}  // namespace

struct MemoryGuard::Round {
  enum class Step : uint8_t { weigh, close, end };
  Step step = Step::weigh;  // changed only by the last reactor that has run it
  std::atomic<size_t> running{0};
  std::atomic<uint64_t> heaviest{0};
  std::atomic<bool> has_closed{false};
};

MemoryGuard::MemoryGuard(Reactor& reactor, MemoryLedger& ledger, uint32_t reactors)
    : has_limit_(ledger.limit() != 0),
      step_(static_cast<int64_t>(sizes::kGuardStep.of(ledger.limit()))),
      reactor_(reactor),
      ledger_(ledger),
      reactors_(reactors),
      slabs_(sizes::kSpareSlabs.within(ledger.limit(), net::SlabPool::kMaxSpare, reactors),
             &alarm_),
      buffers_(ledger, MemoryKind::buffers),
      matches_(ledger, MemoryKind::match_caches) {
  ledger.add_slabs(slabs_);
}

MemoryGuard::~MemoryGuard() { reactor_.timers().cancel(timer_); }

// ---- Counting.

void MemoryGuard::charge(Endpoint& endpoint, size_t bytes) {
  if (bytes == endpoint.charged_bytes) return;
  const uint64_t before = buffers_.bytes();
  const auto counted = static_cast<uint32_t>(std::min<size_t>(bytes, UINT32_MAX));
  buffers_.remove(std::exchange(endpoint.charged_bytes, counted));
  buffers_.add(counted);
  charged_growth_ += std::max(buffers_.bytes(), before) - before;
  if (buffers_.bytes() / net::SlabPool::kAlarmStep > before / net::SlabPool::kAlarmStep)
    alarm_ = true;
}

void MemoryGuard::count_paused(bool paused) {
  constexpr size_t kAnyRead = 1 << 30;
  paused_ = paused ? paused_ + 1 : paused_ - 1;
  read_size_ =
      sizes::kReadsOfPaused.within(ledger_.limit(), kAnyRead, uint64_t{reactors_} * (paused_ + 1));
}

void MemoryGuard::report() {
  matches_.set(to_size(reactor_.delivery().match_memory().bytes()));
  if (!has_limit_) return;
  // Messages may pin twice their size in slabs.
  stall_size_ = to_size(std::min<uint64_t>(ledger_.buffer_room() / 2, INT32_MAX));
  if (ledger_.update_pressure() == MemoryPressure::at_limit) ledger_.note_reached();
}

// ---- Returning memory.

void MemoryGuard::on_turn() {
  const int64_t now_ns = reactor_.now_ns();
  for (const uint32_t slot : to_count_)
    if (Endpoint* const endpoint = reactor_.at(slot)) endpoint->count_buffers();
  to_count_.clear();
  const bool is_due = now_ns >= next_report_ns_ || (alarm_ && !timer_.armed());
  if (is_due || alarm_) on_alarm(nullptr);
  if (!is_due) return;
  next_report_ns_ = now_ns + kReportEveryNs;
  report();
  router::MatchMemory& matches = reactor_.delivery().match_memory();
  const bool is_short = ledger_.pressure() != MemoryPressure::none;
  if (is_short) {
    matches.shrink_to(sizes::kMatchCachesWhenShort.of(ledger_.limit() / reactors_));
    reactor_.chunks().free_kept();
    slabs_.free_spares();
  }
  if (is_short && (!timer_.armed() || timer_.deadline_ns() > now_ns + kWatchPressureNs))
    reactor_.timers().arm(timer_, now_ns + kWatchPressureNs);
  else if (std::max<uint64_t>(slabs_.bytes(), matches.bytes()) > kKeptWhenIdle / reactors_)
    free_spares_later();
}

void MemoryGuard::free_spares_later() {
  if (!timer_.armed()) reactor_.timers().arm(timer_, reactor_.now_ns() + kReturnEveryNs);
}

// The next turn arms the timer again if much spare memory remains.
void MemoryGuard::on_timer() {
  next_report_ns_ = 0;
  reactor_.chunks().free_kept();
  slabs_.free_spares();
  reactor_.mailbox().free_spares();
  // Keep the match caches only while they are in frequent use.
  const router::CacheStats stats = reactor_.delivery().cache_stats();
  if (stats.lookups - std::exchange(lookups_, stats.lookups) <= stats.entries / 16)
    reactor_.delivery().match_memory().shrink_to(kKeptWhenIdle / reactors_);
}

// ---- Keeping the limit.

void MemoryGuard::on_alarm(Endpoint* publisher) {
  if (busy_) return;
  busy_ = true;
  next_report_ns_ = 0;
  if (has_limit_) weigh_after_growth();
  if (in_round_) {
    if (has_grown_since(round_growth_)) {
      make_room();
      close_for_growth(std::exchange(round_growth_, growth()), 2 * step_);
    }
  } else if (has_limit_ && ledger_.excess() > 0 && make_room() > 0) {
    if (reactors_ == 1)
      close_heaviest(0, -step_);
    else
      begin_round();
  }
  // The server's own endpoints would only queue what they publish, and their answers free memory.
  if (in_round_ && publisher != nullptr && !publisher->closing() && publisher->way() != kInternal)
    reactor_.hold_congested(*publisher);
  alarm_ = in_round_;
  busy_ = false;
}

void MemoryGuard::weigh_after_growth() {
  if (!has_grown_since(weighed_growth_)) return;
  weighed_growth_ = growth();
  ledger_.weigh_process();
}

void MemoryGuard::close_for_growth(uint64_t earlier_growth, int64_t tolerated) {
  if (ledger_.excess() > tolerated)
    close_heaviest(0, tolerated - step_, static_cast<int64_t>(growth() - earlier_growth));
}

int64_t MemoryGuard::make_room() {
  // A write may also need memory: TLS and compression keep their own text of what the socket does not take.
  uint64_t before = growth();
  reactor_.flush_clients_early([&] {
    if (!has_grown_since(before)) return;
    weigh_after_growth();
    close_for_growth(std::exchange(before, growth()), step_);
  });
  reactor_.chunks().free_kept();
  slabs_.free_spares();
  report();
  return ledger_.excess();
}

MemoryGuard::Survey MemoryGuard::survey() {
  // A link weighs less, because it serves many clients, and pauses its publishers.
  constexpr uint64_t kClientsOfLink = 64;
  Survey found;
  const bool may_close_links = !reactor_.delivery().busy();
  for (uint32_t slot = 0; slot < reactor_.slot_count(); ++slot) {
    Endpoint* const endpoint = reactor_.at(slot);
    if (endpoint == nullptr) continue;
    const ClientBacklog backlog = endpoint->backlog();
    if (endpoint->closing())
      found.freed_soon += static_cast<int64_t>(backlog.bytes);
    else if (backlog.bytes >= ClientBacklog::kLeast && (!endpoint->is_leaf() || may_close_links))
      found.heap.push_back(
          {backlog.weight() / (endpoint->is_leaf() ? kClientsOfLink : 1), endpoint});
  }
  std::ranges::make_heap(found.heap, {}, &Candidate::weight);
  return found;
}

bool MemoryGuard::close_heaviest(uint64_t least_weight, int64_t allowed, int64_t enough) {
  Survey found = survey();
  // The fall of the excess would also count what other reactors free meanwhile, for their own growth.
  const auto own_bytes = [&] {
    return static_cast<int64_t>(slabs_.bytes() + buffers_.bytes()) - found.freed_soon;
  };
  const int64_t before = own_bytes();
  bool has_closed = false;
  for (; !found.heap.empty() && found.heap.front().weight >= least_weight &&
         ledger_.excess() - found.freed_soon > allowed && before - own_bytes() < enough;
       found.heap.pop_back()) {
    std::ranges::pop_heap(found.heap, {}, &Candidate::weight);
    Endpoint& endpoint = *found.heap.back().endpoint;
    if (!std::exchange(has_closed, true)) ledger_.note_reached();
    ledger_.count_closed_client();
    close_for_memory(endpoint);
    found.freed_soon += static_cast<int64_t>(endpoint.backlog().bytes);
    reactor_.chunks().free_kept();
    slabs_.free_spares();
  }
  return has_closed;
}

void MemoryGuard::join_round() {
  if (std::exchange(in_round_, true)) return;
  alarm_ = true;
  round_growth_ = growth();
}

// If another reactor has started a round, it will also post the end of that round here.
void MemoryGuard::begin_round() {
  join_round();
  if (!reactor_.broker().memory_round.exchange(true)) post_step(std::make_shared<Round>());
}

// The mailbox of a reactor that has ended takes no task. Then the server stops, and the round stays unfinished.
void MemoryGuard::post_step(const std::shared_ptr<Round>& round) {
  const std::vector<Reactor*>& all = reactor_.broker().reactors;
  round->running = all.size();
  for (Reactor* const each : all)
    each->mailbox().post([each, round] { each->memory().run_step(round); });
}

void MemoryGuard::run_step(const std::shared_ptr<Round>& round) {
  using Step = Round::Step;
  if (round->step == Step::end) {
    // Publishers go on before the next round, also if this one has freed nothing. Their messages may be what frees memory.
    in_round_ = alarm_ = false;
    next_report_ns_ = reactor_.now_ns() + kReportEveryNs;
    return;
  }
  join_round();
  busy_ = true;
  const bool is_over_limit = make_room() > 0;
  if (is_over_limit && round->step == Step::weigh) {
    const Survey found = survey();
    const uint64_t own = found.heap.empty() ? 0 : found.heap.front().weight;
    for (uint64_t known = 0; known < own && !round->heaviest.compare_exchange_weak(known, own);) {
    }
  } else if (is_over_limit && round->heaviest > 0 && close_heaviest(round->heaviest / 2, -step_)) {
    round->has_closed = true;
  }
  busy_ = false;
  if (--round->running > 0) return;
  const bool has_helped = round->step == Step::weigh || round->has_closed.exchange(false);
  if (!has_helped || ledger_.excess() <= 0) {
    round->step = Step::end;
    reactor_.broker().memory_round = false;
  } else if (round->step == Step::weigh) {
    round->step = Step::close;
  } else {
    round->step = Step::weigh;
    round->heaviest = 0;
  }
  post_step(round);
}

}  // namespace pipit

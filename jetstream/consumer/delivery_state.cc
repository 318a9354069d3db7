#include "jetstream/consumer/delivery_state.h"

#include <algorithm>
#include <utility>

#include "jetstream/consumer/later.h"
#include "jetstream/store/varint.h"
#include "protocol/to_size.h"

namespace pipit::js {
namespace {

constexpr int64_t kMillisNs = 1'000'000;
// When the first pending message is due, expire() checks all of them. These constants limit its
// share of the time.
constexpr int64_t kRestForEachNs = 2'000;
constexpr size_t kLookedAtOnce = 8'192;

// The kinds of changes. All except kTold name a message.
constexpr char kDelivered = 'd', kAgain = 'r', kAcked = 'a', kAckedAll = 'A', kTime = 't',
               kExceeded = 'x', kTold = 'n', kPurged = 'p', kReplayed = 'R';

bool has_time(char what) {
  return what == kDelivered || what == kAgain || what == kTime || what == kReplayed;
}

bool acks_all(AckPolicy policy) {
  return policy == AckPolicy::all || policy == AckPolicy::flow_control;
}

}  // namespace

DeliveryState::DeliveryState(AckPolicy policy, uint64_t first_seq) : policy_(policy) {
  reset(first_seq);
  begins_at_ = 0;
}

void DeliveryState::reset(uint64_t seq) {
  begins_at_ = std::max<uint64_t>(seq, 1);
  delivered_ = floor_ = {0, begins_at_ - 1};
  open_.reset();
  repeats_.reset();
  has_told_ = false;
}

void DeliveryState::look_anew() {
  if (repeats_) repeats_->looked_to = 0, repeats_->due = {}, repeats_->look_again = false;
}

void DeliveryState::has_new_time(uint64_t seq) {
  if (repeats_ && seq < repeats_->looked_to) repeats_->look_again = true;
}

uint64_t DeliveryState::deliveries(uint64_t seq) const {
  if (!repeats_) return 1;
  if (repeats_->unseen.contains(seq)) return 0;
  return repeats_->given_up.times(seq).value_or(repeats_->counts.times(seq)) + 1;
}

uint64_t DeliveryState::next_counted(uint64_t seq) const {
  const uint64_t counted = repeats_ ? repeats_->counts.next(seq) : 0;
  const auto run = next_given_up(seq);
  return run && (counted == 0 || run->first < counted) ? run->first : counted;
}

SequencePair DeliveryState::exact_floor(uint64_t undelivered) const {
  SequencePair floor = floor_;
  if (open_ && open_->is_unordered) {
    floor = delivered_;
    for (const auto& [seq, each] : pending())
      if (!each.is_replay)
        floor = {std::min(floor.consumer, each.consumer_seq - 1), std::min(floor.stream, seq - 1)};
  }
  if (undelivered != 0) floor.stream = std::min(floor.stream, undelivered - 1);
  return floor;
}

bool DeliveryState::needs(uint64_t seq) const {
  if (const auto found = pending().find(seq); found != pending().end())
    return !found->second.is_replay;
  if (repeats_ && (repeats_->counts.contains(seq) || repeats_->given_up.times(seq))) return true;
  if (seq <= floor_.stream) return false;
  return policy_ != AckPolicy::explicitly || seq > delivered_.stream;
}

std::optional<DeliveryState::PendingMap::iterator> DeliveryState::find(uint64_t seq) {
  if (!open_) return {};
  const auto found = open_->pending.find(seq);
  if (found == open_->pending.end()) return {};
  return found;
}

void DeliveryState::note(char what, uint64_t seq, Instant at) {
  std::string& changes = open_.make().changes;
  if (is_applying_) return;
  changes.push_back(what);
  put_signed(changes, static_cast<int64_t>(delivered_.stream - seq));
  if (has_time(what)) put_signed(changes, clock_->date_of(at) / kMillisNs);
}

uint64_t DeliveryState::deliver(uint64_t seq, Instant now) {
  if (policy_ == AckPolicy::none) {
    delivered_.stream = std::max(delivered_.stream, seq);
    ++delivered_.consumer;
    floor_ = delivered_;
    has_told_ = true;
    return delivered_.consumer;
  }
  note(kDelivered, seq, now);
  if (seq <= delivered_.stream) open_->is_unordered = true;
  delivered_.stream = std::max(delivered_.stream, seq);
  open_->pending.emplace_hint(open_->pending.end(), seq, Pending{++delivered_.consumer, now, 0});
  has_new_time(seq);
  return delivered_.consumer;
}

void DeliveryState::deliver_replay(uint64_t seq, Instant now) {
  note(kReplayed, seq, now);
  open_->pending.emplace(seq, Pending{++delivered_.consumer, now, 0});
  mark_replay(seq);
  has_new_time(seq);
}

void DeliveryState::set_stamp(uint64_t seq, int64_t ts_ns) {
  if (const auto found = find(seq)) (*found)->second.stamp = stamp_of(ts_ns);
}

void DeliveryState::mark_replay(uint64_t seq) {
  if (const auto found = find(seq)) (*found)->second.is_replay = open_->is_unordered = true;
}

std::optional<uint64_t> DeliveryState::next_again() const {
  if (!repeats_ || repeats_->queue.empty()) return {};
  return repeats_->queue.begin()->second;
}

uint64_t DeliveryState::deliver_again(uint64_t seq, Instant now) {
  const auto found = find(seq);
  note(kAgain, seq, now);
  if (found) {
    dequeue((*found)->second);
    set_time(seq, (*found)->second, now);
  }
  Repeats& repeats = repeats_.make();
  if (repeats.unseen.erase(seq) == 0) repeats.counts.set(seq, repeats.counts.times(seq) + 1);
  return ++delivered_.consumer;
}

void DeliveryState::set_time(uint64_t seq, Pending& pending, Instant at) {
  pending.at = at;
  pending.is_delayed = false;
  has_new_time(seq);
}

void DeliveryState::enqueue(uint64_t seq, Pending& pending) {
  if (pending.queued != 0 || pending.is_parked) return;
  pending.queued = ++repeats_.make().last_place;
  repeats_->queue.emplace(pending.queued, seq);
}

void DeliveryState::dequeue(Pending& pending) {
  if (pending.queued != 0) repeats_->queue.erase(std::exchange(pending.queued, 0));
}

void DeliveryState::erase(PendingMap::iterator found) {
  auto& [seq, pending] = *found;
  if (tracks_ended_)
    open_->ended.push_back(
        {seq, deliveries(seq), pending.queued != 0 || pending.is_parked ? Instant() : pending.at});
  dequeue(pending);
  if (repeats_) repeats_->unseen.erase(seq);
  open_->pending.erase(found);
  if (open_->pending.empty()) open_->is_unordered = false;
}

// Call it when the message with these sequences has stopped being pending.
void DeliveryState::move_floor(uint64_t consumer_seq, uint64_t seq) {
  if (pending().empty()) {
    floor_ = delivered_;
    return;
  }
  if (consumer_seq != floor_.consumer + 1 || open_->is_unordered) return;
  floor_ = {consumer_seq, seq};
  const auto next = open_->pending.upper_bound(seq);
  if (next != pending().end()) floor_ = {next->second.consumer_seq - 1, next->first - 1};
}

bool DeliveryState::ack(uint64_t seq, uint64_t consumer_seq) {
  if (policy_ == AckPolicy::none) return false;
  if (acks_all(policy_)) {
    if (seq <= floor_.stream || seq > delivered_.stream || consumer_seq <= floor_.consumer)
      return false;
    // If the delivery preceded a reset or a purge, nothing is pending up to `seq`.
    const bool waits = !pending().empty() && pending().begin()->first <= seq;
    if (!waits && (redelivered() == 0 || next_counted(0) > seq)) return false;
    note(kAckedAll, seq);
    put_varint(open_->changes, consumer_seq);
    ack_through(seq, consumer_seq);
    return true;
  }
  return removed(seq);
}

bool DeliveryState::removed(uint64_t seq) {
  const auto found = find(seq);
  if (found) {
    const uint64_t first = (*found)->second.consumer_seq;
    erase(*found);
    move_floor(first, seq);
  }
  const bool was_counted = repeats_ && repeats_->erase({seq, seq}) > 0;
  if (found || was_counted) note(kAcked, seq);
  return found.has_value();
}

void DeliveryState::ack_through(uint64_t seq, uint64_t consumer_seq) {
  if (const auto found = find(seq); found) consumer_seq = (*found)->second.consumer_seq;
  while (!pending().empty() && pending().begin()->first <= seq) erase(open_->pending.begin());
  if (repeats_) repeats_->erase({0, seq});
  floor_ = {std::min(consumer_seq, delivered_.consumer), seq};
  if (pending().empty()) floor_ = delivered_;
}

bool DeliveryState::nak(uint64_t seq) {
  const auto found = find(seq);
  if (!found || (*found)->second.is_parked) return false;
  enqueue(seq, (*found)->second);
  (*found)->second.at = {};  // due at once after a restart, too
  note(kTime, seq);
  return true;
}

bool DeliveryState::give_back(uint64_t seq) {
  if (!nak(seq)) return false;
  Repeats& repeats = repeats_.make();
  const uint64_t times = repeats.counts.times(seq);
  if (times > 1)
    repeats.counts.set(seq, times - 1);
  else if (times == 1)
    repeats.counts.erase(seq);
  else
    repeats.unseen.insert(seq);
  return true;
}

bool DeliveryState::nak(uint64_t seq, int64_t delay_ns, const ConsumerRules& config, Instant now) {
  const auto found = find(seq);
  if (!found || (*found)->second.is_parked) return false;
  dequeue((*found)->second);
  if (delay_ns < 0 || is_last_delivery(config, seq)) delay_ns = 0;
  set_time(seq, (*found)->second, later(now - wait_of(config, seq), delay_ns));
  (*found)->second.is_delayed = true;
  note(kTime, seq, (*found)->second.at);
  return true;
}

bool DeliveryState::progress(uint64_t seq, Instant now) {
  const auto found = find(seq);
  if (!found) return false;
  set_time(seq, (*found)->second, now);
  note(kTime, seq, now);
  return true;
}

std::vector<uint64_t> DeliveryState::pending_below(uint64_t seq) const {
  std::vector<uint64_t> seqs;
  for (auto at = pending().begin(); at != pending().end() && at->first < seq; ++at)
    if (!at->second.is_replay) seqs.push_back(at->first);
  return seqs;
}

void DeliveryState::removed_below(uint64_t seq) {
  for (const uint64_t gone : pending_below(seq)) removed(gone);
  if (seq > 0) forget({0, seq - 1});
}

void DeliveryState::forget(store::SequenceRange gone) {
  if (!repeats_) return;
  auto waits = pending().lower_bound(gone.first);
  for (; waits != pending().end() && waits->first <= gone.last; ++waits) {
    if (waits->first > gone.first)
      repeats_->forgotten += repeats_->erase({gone.first, waits->first - 1});
    gone.first = waits->first + 1;
  }
  if (gone.first <= gone.last) repeats_->forgotten += repeats_->erase(gone);
}

void DeliveryState::is_written() {
  if (repeats_) repeats_->forgotten = 0;
}

void DeliveryState::purged_below(uint64_t seq) {
  if (seq <= floor_.stream + 1) return removed_below(seq);
  note(kPurged, seq);
  SequencePair floor{floor_.consumer, seq - 1};
  for (const uint64_t gone : pending_below(seq)) {
    const auto found = open_->pending.find(gone);
    if (!open_->is_unordered) floor.consumer = std::max(floor.consumer, found->second.consumer_seq);
    erase(found);
  }
  forget({0, seq - 1});
  delivered_.stream = std::max(delivered_.stream, seq - 1);
  floor_ = pending().empty() ? delivered_ : floor;
}

void DeliveryState::park(uint64_t seq, bool is_parked) {
  const auto found = find(seq);
  if (!found) return;
  dequeue((*found)->second);
  (*found)->second.is_parked = is_parked;
  has_new_time(seq);
}

bool DeliveryState::is_parked(uint64_t seq) const {
  const auto found = pending().find(seq);
  return found != pending().end() && found->second.is_parked;
}

void DeliveryState::exceed(uint64_t seq) {
  const auto found = find(seq);
  if (!found) return;
  note(kExceeded, seq);
  const uint64_t first = (*found)->second.consumer_seq;
  const uint64_t times = std::max<uint64_t>(deliveries(seq), 1);
  repeats_.make().erase({seq, seq});
  repeats_->given_up.insert({seq, seq, times});
  erase(*found);
  move_floor(first, seq);
}

int64_t DeliveryState::wait_of(const ConsumerRules& config, uint64_t seq) const {
  return config.backoff_ns.empty() ? config.ack_wait_ns : wait_after(config, deliveries(seq));
}

Instant DeliveryState::due_at(const ConsumerRules& config, uint64_t seq, const Pending& pending,
                              const PeerTime& time) const {
  if (!pending.at) return Instant::past();
  const int64_t wait_ns = wait_of(config, seq);
  return pending.is_delayed ? later(pending.at, wait_ns)
                            : Instant(time.deadline_ns({pending.at.ns(), wait_ns}));
}

int64_t DeliveryState::wait_after(const ConsumerRules& config, uint64_t deliveries) {
  if (config.backoff_ns.empty()) return config.ack_wait_ns;
  return config
      .backoff_ns[std::clamp<size_t>(to_size(deliveries), 1, config.backoff_ns.size()) - 1];
}

bool DeliveryState::is_last_delivery(const ConsumerRules& config, uint64_t seq) const {
  return config.max_deliver > 0 && deliveries(seq) >= static_cast<uint64_t>(config.max_deliver);
}

Instant DeliveryState::expire(const ConsumerRules& config, Instant now,
                              std::vector<Exceeded>& exceeded, const PeerTime& time) {
  if (config.ack_wait_ns == 0) return {};
  const Instant heard(time.heard_until_ns(now.ns()));
  PendingMap none;
  PendingMap& all = open_ ? open_->pending : none;
  Instant next = repeats_ ? std::exchange(repeats_->due, {}) : Instant();
  size_t looked = 0;
  auto at = all.lower_bound(repeats_ ? std::exchange(repeats_->looked_to, 0) : 0);
  for (; at != all.end() && looked < kLookedAtOnce; ++at, ++looked) {
    auto& [seq, pending] = *at;
    if (pending.queued != 0 || pending.is_parked) continue;
    const Instant due = due_at(config, seq, pending, time);
    if (due > (pending.is_delayed ? now : heard)) {
      next = earlier(next, due);
    } else if (is_last_delivery(config, seq)) {
      pending.is_parked = true;
      exceeded.push_back({seq, deliveries(seq)});
    } else {
      enqueue(seq, pending);
    }
  }
  if (at != all.end()) repeats_.make().looked_to = at->first;
  if (repeats_ && repeats_->looked_to != 0) {
    repeats_->due = next;
    return now + 1;  // the next turn continues
  }
  if (repeats_ && std::exchange(repeats_->look_again, false)) next = now + kMillisNs;
  const auto rest_ns = static_cast<int64_t>(pending().size()) * kRestForEachNs;
  return next ? std::max(next, now + std::max(rest_ns, kMillisNs)) : next;
}

std::optional<DeliveryState::Exceeded> DeliveryState::give_up(const ConsumerRules& config,
                                                              uint64_t seq) {
  if (!is_last_delivery(config, seq)) return {};
  park(seq);
  return Exceeded{seq, deliveries(seq)};
}

void DeliveryState::expire_all() {
  if (!open_) return;
  for (auto& [seq, pending] : open_->pending) enqueue(seq, pending);
}

void DeliveryState::roll_back(uint64_t last_seq) {
  if (delivered_.stream <= last_seq) return;
  if (open_) {
    open_->pending.erase(open_->pending.upper_bound(last_seq), open_->pending.end());
    for (auto& [seq, pending] : open_->pending) pending.queued = 0;
  }
  if (repeats_) {
    repeats_->erase({last_seq + 1, ~uint64_t{0}});
    repeats_->unseen.erase(repeats_->unseen.upper_bound(last_seq), repeats_->unseen.end());
    repeats_->queue.clear();
  }
  delivered_.stream = last_seq;
  begins_at_ = std::min(begins_at_, last_seq + 1);
  floor_.stream = std::min(floor_.stream, last_seq);
  if (pending().empty()) floor_ = delivered_;
}

void DeliveryState::drop_changes() {
  has_told_ = false;
  if (pending().empty())
    open_.reset();
  else
    open_->changes.clear();
}

std::string DeliveryState::take_changes() {
  std::string changes = open_ ? std::move(open_->changes) : std::string();
  if (has_told_) {
    changes.assign(1, kTold);
    put_varint(changes, delivered_.consumer);
    put_varint(changes, delivered_.stream);
  }
  if (repeats_ && repeats_->is_unused()) repeats_.reset();
  drop_changes();
  return changes;
}

size_t DeliveryState::memory_bytes() const {
  constexpr size_t kPendingNode = 80, kOtherNode = 64;
  const size_t others =
      repeats_ ? repeats_->queue.size() + repeats_->counts.runs().size() + repeats_->unseen.size()
               : 0;
  return std::max(kBytesOfPending * pending().size(),
                  kPendingNode * pending().size() + kOtherNode * others) +
         (repeats_ ? repeats_->given_up.memory_bytes() : 0);
}

bool DeliveryState::apply(std::string_view changes) {
  VarintReader reader(changes);
  bool is_known = true;
  is_applying_ = true;
  while (is_known && !reader.at_end()) {
    const char what = reader.take();
    if (what == kTold) {
      delivered_.consumer = reader.number();
      delivered_.stream = reader.number();
      floor_ = delivered_;
      continue;
    }
    const uint64_t seq = delivered_.stream - static_cast<uint64_t>(reader.signed_number());
    const Instant at = clock_->instant_of(has_time(what) ? reader.signed_number() * kMillisNs : 0);
    const uint64_t consumer_seq = what == kAckedAll ? reader.number() : 0;
    if (!reader.ok()) break;
    switch (what) {
      case kDelivered:
        deliver(seq, at);
        break;
      case kReplayed:
        deliver_replay(seq, at);
        break;
      case kAgain:
        deliver_again(seq, at);
        break;
      case kTime:
        progress(seq, at);
        break;
      case kAcked:
        removed(seq);
        break;
      case kAckedAll:
        ack_through(seq, consumer_seq);
        break;
      case kPurged:
        purged_below(seq);
        break;
      case kExceeded:
        exceed(seq);
        break;
      default:
        is_known = false;
    }
  }
  is_applying_ = has_told_ = false;
  return is_known && reader.ok();
}

}  // namespace pipit::js

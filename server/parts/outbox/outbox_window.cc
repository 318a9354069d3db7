#include "server/parts/outbox/outbox_window.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace pipit {

using State = OutboxWindow::Entry::State;
using Pipelining = HubStreams::Pipelining;

// ---- Entries.

OutboxWindow::Entry& OutboxWindow::add(OutboxMessage message, bool doubtful, int64_t now_ns) {
  // The hub may be quicker than the reading of a backlog, which is not over then.
  if (entries_.empty() && ((has_others_ && pace_ != Pace::batch) || now_ns - added_ns_ > kWaitNs))
    catches_up_ = false;
  added_ns_ = now_ns;
  const bool is_new = entries_.empty() || entries_.back().message.seq < message.seq;
  const size_t place = is_new ? entries_.size() : place_of(message.seq);
  if (is_new || entries_[place].message.seq != message.seq)
    entries_.emplace(entries_.begin() + static_cast<std::ptrdiff_t>(place))->state = State::gone;
  Entry& entry = entries_[place];
  if (entry.state != State::gone) return entry;
  from_ = std::min(from_, place);
  bytes_ += message.size();
  entry = {.message = std::move(message),
           .state = doubtful ? State::doubtful : State::waiting,
           .added_ns = now_ns};
  if (doubtful) ++doubtful_;
  return entry;
}

size_t OutboxWindow::place_of(uint64_t seq) const {
  const auto found = std::ranges::lower_bound(entries_, seq, {},
                                              [](const Entry& entry) { return entry.message.seq; });
  return static_cast<size_t>(found - entries_.begin());
}

OutboxWindow::Entry* OutboxWindow::find(uint64_t seq) {
  const size_t place = place_of(seq);
  if (place == entries_.size()) return nullptr;
  Entry& entry = entries_[place];
  return entry.message.seq == seq && entry.state != State::gone ? &entry : nullptr;
}

OutboxWindow::Entry* OutboxWindow::on_way(uint64_t seq, uint32_t attempt) {
  Entry* const entry = find(seq);
  const bool is_it = entry != nullptr && entry->state == State::sent && entry->attempt == attempt;
  return is_it ? entry : nullptr;
}

void OutboxWindow::leave_state(const Entry& entry) {
  if (entry.state == State::doubtful) --doubtful_;
  if (entry.state != State::sent) return;
  --on_way_;
  on_way_bytes_ -= entry.message.size();
  if (entry.is_silent) --silent_on_way_;
  if (pace_ == Pace::by_subject) busy_.erase(entry.message.subject);
}

void OutboxWindow::change(Entry& entry, State state) {
  leave_state(entry);
  entry.state = state;
  if (state == State::doubtful) ++doubtful_;
  if (state == State::waiting) from_ = std::min(from_, place_of(entry.message.seq));
}

OutboxMessage OutboxWindow::remove(Entry& entry) {
  change(entry, State::gone);
  bytes_ -= entry.message.size();
  return std::exchange(entry.message, {.seq = entry.message.seq});
}

void OutboxWindow::trim() {
  while (!entries_.empty() && entries_.front().state == State::gone) {
    entries_.pop_front();
    if (from_ > 0) --from_;
  }
}

std::vector<const OutboxWindow::Entry*> OutboxWindow::all() const {
  std::vector<const Entry*> all;
  for (const Entry& entry : entries_)
    if (entry.state != State::gone) all.push_back(&entry);
  return all;
}

int64_t OutboxWindow::oldest_ns() {
  for (; !asked_.empty(); asked_.pop_front())
    if (const Entry* const entry = on_way(asked_.front().first, asked_.front().second))
      return entry->sent_ns;
  return 0;
}

void OutboxWindow::clear() {
  for (Entry& entry : entries_) change(entry, State::gone);
  trim();
  bytes_ = 0;
  asked_.clear();
  hub_seqs_.clear();
}

// ---- What is sent next.

void OutboxWindow::resume(int64_t now_ns) {
  resumed_ns_ = now_ns;
  catches_up_ = false;
}

// Requires: the entry at `from_` waits.
OutboxWindow::Pace OutboxWindow::wanted_pace(int64_t now_ns) {
  if (!is_ordered_) return Pace::unordered;
  if (now_ns - others_ns_ > kOthersNs) has_others_ = false;
  const bool continues = on_way_ > 0 && pace_ != Pace::by_subject;
  const Pipelining pipelining =
      streams_.pipelining(continues ? first_subject_ : entries_[from_].message.subject, now_ns);
  const bool chains = pipelining == Pipelining::chain;
  if (chains && now_ns < short_runs_until_ns_) return Pace::by_subject;
  const int64_t waited_ns = now_ns - std::max(entries_[from_].added_ns, resumed_ns_);
  if (chains && has_others_ ? waited_ns > kWaitBesideOthersNs
                            : waited_ns > kWaitNs || count() >= kBacklog)
    catches_up_ = true;
  if (catches_up_ && pipelining == Pipelining::batch) return Pace::batch;
  if (catches_up_) return chains ? Pace::chain : Pace::by_subject;
  return has_others_ ? Pace::by_subject : Pace::single;
}

OutboxWindow::Entry* OutboxWindow::next(std::string& behind, int64_t now_ns) {
  while (from_ < entries_.size() && entries_[from_].state != State::waiting) ++from_;
  if (doubtful_ > 0 || from_ == entries_.size()) return nullptr;
  const Pace wanted = wanted_pace(now_ns);
  behind.clear();
  if (on_way_ == 0) {
    // The hub has stored all earlier messages, so the order is safe without a condition.
    pace_ = wanted;
    holds_ = is_broken_ = false;
    turn_end_ = 0;
    next_ = from_;
    first_subject_ = entries_[next_].message.subject;
    stream_ = streams_.number_of(first_subject_);
    return &entries_[next_];
  }
  if (pace_ == Pace::single && wanted == Pace::chain) pace_ = wanted;
  if (holds_ || pace_ != wanted || pace_ == Pace::single) return nullptr;
  if (pace_ == Pace::by_subject) return next_by_subject();
  if (pace_ == Pace::unordered) {
    next_ = from_;
    return next_ < kMostAhead ? &entries_[next_] : nullptr;
  }
  if (pace_ == Pace::chain) behind = last_id_;
  return next_in_turn();
}

OutboxWindow::Entry* OutboxWindow::next_by_subject() {
  size_t looked = 0;
  for (next_ = from_; next_ < entries_.size() && looked < kLookedAt; ++next_) {
    Entry& entry = entries_[next_];
    if (entry.state != State::waiting) continue;
    if (!busy_.contains(entry.message.subject)) return &entry;
    ++looked;
  }
  return nullptr;
}

// True if the message is for the stream whose turn it is. An unlisted subject may belong to a clustered stream of the same name.
bool OutboxWindow::is_in_turn(const Entry& entry) const {
  const std::string& subject = entry.message.subject;
  return subject == first_subject_ ||
         (streams_.number_of(subject) == stream_ &&
          (pace_ != Pace::chain || streams_.listed(subject) != nullptr));
}

OutboxWindow::Entry* OutboxWindow::next_in_turn() {
  if (pace_ == Pace::chain && has_others_ &&
      on_way_ >= std::max(kLeastRun, 2 * std::max(run_, usual_run_)))
    return nullptr;
  for (next_ = turn_end_ == 0 ? from_ : place_of(last_seq_); next_ < entries_.size(); ++next_) {
    Entry& entry = entries_[next_];
    if (turn_end_ != 0 && entry.message.seq > turn_end_) break;
    if (entry.state != State::waiting) continue;
    if (is_in_turn(entry)) return &entry;
    if (turn_end_ == 0) turn_end_ = entries_.back().message.seq;
  }
  hold();
  return nullptr;
}

bool OutboxWindow::turn_continues(bool has_unread) const {
  for (size_t i = next_ + 1; i < entries_.size(); ++i) {
    if (turn_end_ != 0 && entries_[i].message.seq > turn_end_) return false;
    if (entries_[i].state == State::waiting && is_in_turn(entries_[i])) return true;
  }
  return has_unread && turn_end_ == 0 && next_ + 1 == entries_.size();
}

bool OutboxWindow::lacks_batches(int64_t now_ns) const {
  if (!is_ordered_ || count() <= on_way_) return false;
  const Entry& oldest = entries_.front();
  if (!catches_up_ && now_ns - oldest.added_ns <= kWaitNs) return false;
  const Pipelining pipelining = streams_.pipelining(oldest.message.subject, now_ns);
  return pipelining == Pipelining::none || (pipelining == Pipelining::chain && has_others_);
}

const OutboxWindow::Entry* OutboxWindow::follower() const {
  if (pace_ != Pace::chain || has_others_ || asks_always_ || next_ + 1 >= entries_.size())
    return nullptr;
  const Entry &entry = entries_[next_], &behind = entries_[next_ + 1];
  const bool is_due = silent_ >= kSilentMost || silent_bytes_ + entry.message.size() > kSilentBytes;
  const bool follows = behind.state == State::waiting &&
                       (turn_end_ == 0 || behind.message.seq <= turn_end_) && is_in_turn(behind);
  return follows && !is_due && entry.attempt == 0 && on_way_ > 0 ? &behind : nullptr;
}

void OutboxWindow::sent(Entry& entry, int64_t now_ns, bool is_silent) {
  entry.state = State::sent;
  entry.is_silent = is_silent;
  entry.may_repeat = false;
  ++entry.attempt;
  entry.sent_ns = now_ns;
  ++on_way_;
  on_way_bytes_ += entry.message.size();
  silent_ = is_silent ? silent_ + 1 : 0;
  silent_bytes_ = is_silent ? silent_bytes_ + entry.message.size() : 0;
  if (is_silent)
    ++silent_on_way_;
  else
    asked_.emplace_back(entry.message.seq, entry.attempt);
  if (pace_ == Pace::by_subject) busy_.insert(entry.message.subject);
  last_id_ = entry.message.id;
  last_seq_ = entry.message.seq;
}

// ---- The hub's replies.

// Later acknowledgements no longer cover the silent messages in flight.
void OutboxWindow::break_chain() {
  hub_seqs_.clear();
  if (pace_ == Pace::by_subject) return;
  holds_ = is_broken_ = true;
  for (auto each = entries_.begin(); silent_on_way_ > 0; ++each)
    if (each->state == State::sent && each->is_silent) change(*each, State::doubtful);
}

bool OutboxWindow::take(uint64_t seq, bool is_stored, OutboxMessage& out) {
  Entry* const entry = find(seq);
  if (entry == nullptr) return false;
  const bool was_sent = entry->state == State::sent;
  out = remove(*entry);
  if (is_stored) {
    hub_seqs_.clear();
    stored_.push_back(out.id);
    if (stored_.size() > kRemembered) stored_.pop_front();
  } else if (was_sent) {
    break_chain();
  }
  trim();
  return true;
}

void OutboxWindow::stored(const Answer& answer, int64_t now_ns, std::vector<OutboxMessage>& out) {
  const Entry* const entry = find(answer.seq);
  if (entry == nullptr) return;
  // A reply to an earlier attempt, or for a duplicate, does not confirm the preceding messages.
  const bool covers = answer.hub_seq != 0 && on_way(answer.seq, answer.attempt) != nullptr;
  if (streams_.learn(entry->message.subject, answer.stream) || !covers) break_chain();
  const size_t last = place_of(answer.seq);
  size_t first = last;
  while (first > 0 && entries_[first - 1].state == State::sent && entries_[first - 1].is_silent)
    --first;
  for (size_t i = first; i <= last; ++i) {
    out.push_back(remove(entries_[i]));
    stored_.push_back(out.back().id);
  }
  while (stored_.size() > kRemembered) stored_.pop_front();
  trim();
  run_ += last - first + 1;
  if (covers) notice_gap(answer, last - first + 1, now_ns);
}

// The hub's sequence has risen by more than the `count` messages that it has just acknowledged, and those whose answers
// may be lost.
void OutboxWindow::notice_gap(const Answer& answer, size_t count, int64_t now_ns) {
  const uint64_t before = std::exchange(hub_seqs_[answer.stream], answer.hub_seq);
  if (before != 0 && answer.hub_seq > before + count + on_way_ + doubtful_) notice_others(now_ns);
}

void OutboxWindow::notice_others(int64_t now_ns) {
  others_ns_ = now_ns;
  if (std::exchange(has_others_, true) || pace_ == Pace::batch) return;
  resume(now_ns);
}

void OutboxWindow::refused_behind(const Answer& answer, std::string_view last_id, bool is_own,
                                  int64_t now_ns) {
  Entry* const entry = on_way(answer.seq, answer.attempt);
  if (entry == nullptr) return;
  const bool is_first = !is_broken_;
  streams_.learn(entry->message.subject, answer.stream);
  change(*entry, State::waiting);
  break_chain();
  if (!is_first) return;
  // Each earlier unanswered message was lost, or its reply was.
  for (auto each = entries_.begin(); &*each != entry; ++each)
    if (each->state == State::sent) change(*each, State::doubtful);
  // Publishers at the edge may give ids, too.
  const auto has_it = [&](const Entry& each) { return each.message.id == last_id; };
  if (is_own || (!last_id.empty() && (std::ranges::find(stored_, last_id) != stored_.end() ||
                                      std::ranges::any_of(entries_, has_it))))
    return;
  collided(!last_id.empty(), now_ns);
}

// A stream without a last id may have restarted, so only a second collision proves that there are
// other publishers.
void OutboxWindow::collided(bool is_certain, int64_t now_ns) {
  const int64_t before_ns = std::exchange(collided_ns_, now_ns);
  if (!is_certain && !has_others_ && (before_ns == 0 || now_ns - before_ns > kOthersNs)) return;
  notice_others(now_ns);
  usual_run_ = (usual_run_ + run_) / 2;
  run_ = 0;
  if (usual_run_ <= subjects()) short_runs_until_ns_ = now_ns + kWaitBesideOthersNs;
}

// Counts the distinct subjects of the next messages.
size_t OutboxWindow::subjects() const {
  std::unordered_set<std::string_view> all;
  for (size_t i = from_; i < std::min(entries_.size(), from_ + kLookedAt); ++i)
    if (entries_[i].state != State::gone) all.insert(entries_[i].message.subject);
  return all.size();
}

void OutboxWindow::refused_now(const Answer& answer) {
  Entry* const entry = on_way(answer.seq, answer.attempt);
  if (entry == nullptr) return;
  entry->unanswered = 0;
  change(*entry, State::waiting);
  break_chain();
}

void OutboxWindow::doubt() {
  for (Entry& entry : entries_)
    if (entry.state == State::sent) change(entry, State::doubtful);
  break_chain();
}

void OutboxWindow::doubt_unanswered(int64_t before_ns) {
  for (Entry& entry : entries_)
    if (entry.state == State::sent && entry.sent_ns < before_ns) {
      if (!entry.is_silent) ++entry.unanswered;
      change(entry, State::doubtful);
    }
  break_chain();
}

}  // namespace pipit

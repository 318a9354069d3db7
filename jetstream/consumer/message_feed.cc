#include "jetstream/consumer/message_feed.h"

#include <algorithm>

namespace pipit::js {
namespace {

// Up to this many sequences are read on the reactor.
constexpr uint64_t kNearSequences = 64;
constexpr size_t kNearBytes = 256 * 1024;
constexpr size_t kLookedUpAtOnce = 256;
constexpr uint64_t kNoMore = 0;  // marks a removed message in lasts_

}  // namespace

MessageFeed::Step MessageFeed::step(const StreamSetup& stream, const ConsumerFilter& filter,
                                    size_t most, RecentMessages& recent) {
  if (ahead_at_ < ahead_.size()) return Step::ready;
  ahead_.clear();
  ahead_at_ = ahead_bytes_ = 0;
  const auto state = stream.store->committed(stream.id);
  if (!state) return Step::at_end;
  const uint64_t committed = state.value().last_seq;
  // Acknowledgements remove no pending message, but a limit that overtakes the consumer does.
  if (state.value().first_seq > next_ && stream.config.retention != Retention::limits)
    recount(stream, filter, recent);
  // Skip the removed front of the stream.
  next_ = std::max(next_, state.value().first_seq);
  if (!count_near(stream, filter, recent, committed)) return Step::search;
  if (has_unread_lasts()) {
    const Step step = read_lasts(stream, most, recent);
    if (step != Step::at_end) return step;
  }
  if (next_ > committed) {
    pending_ = 0;
    return Step::at_end;
  }
  const Step step = read_near(stream, filter, most, recent, committed);
  // With other retention, most removals are of consumed messages, and do not change the count.
  if (step != Step::ready || stream.config.retention != Retention::limits) return step;
  return defer_possible_last(state.value().removals - removals_);
}

// Clients wait for a pending count of 0 to end a listing, and the count may still include `removed`
// messages. If those can account for everything after the read-ahead, its last message may be the
// final one. The next read or search then finds that message again, together with what follows it.
MessageFeed::Step MessageFeed::defer_possible_last(uint64_t removed) {
  if (pending_ <= ahead_.size() || pending_ - ahead_.size() > removed) return Step::ready;
  next_ = ahead_.back()->seq;
  ahead_bytes_ -= static_cast<uint32_t>(ahead_.back()->payload.size());
  ahead_.pop_back();
  return ahead_.empty() ? Step::search : Step::ready;
}

bool MessageFeed::offer(const MessageRef& message) {
  if (message->seq < next_) return true;
  if (ahead_.size() >= kNearSequences || ahead_bytes_ >= kNearBytes) return false;
  if (message->seq > counted_) ++pending_;
  skip(message->seq);
  ahead_lasts_ = false;
  ahead_.push_back(message);
  ahead_bytes_ += static_cast<uint32_t>(message->payload.size());
  return true;
}

// The count of last_per_subject messages is corrected as they are read.
void MessageFeed::recount(const StreamSetup& stream, const ConsumerFilter& filter,
                          RecentMessages& recent) {
  const auto state = stream.store->committed(stream.id);
  if (!state || state.value().removals == removals_ || next_ > counted_) return;
  if (pending_ == 0 || has_unread_lasts()) return;
  const uint64_t committed = state.value().last_seq;
  if (committed >= next_ + kNearSequences) {
    is_counted_ = false;
    return;
  }
  // A watch of a bucket takes this path for every overwritten value.
  pending_ = ahead();  // not 0 only after a purge
  counted_ = next_ - 1;
  removals_ = state.value().removals;
  missed_ = true;  // a commit may replace a message before it is counted
  (void)count_near(stream, filter, recent, committed);
}

void MessageFeed::drop_lasts(const StreamSetup& stream, RecentMessages& recent) {
  constexpr size_t kLookedFor = 256;
  if (!lasts_) return;
  const size_t end = std::min(lasts_->seqs.size(), lasts_->at + kLookedFor);
  for (size_t at = lasts_->at; at < end; ++at) {
    if (lasts_->seqs[at] == kNoMore) continue;
    const auto message = recent.read(stream, lasts_->seqs[at]);
    if (message.is_gone()) last_is_gone(lasts_->seqs[at]);
  }
}

// Counts the messages that have arrived since the last count. Returns false if that needs a search.
bool MessageFeed::count_near(const StreamSetup& stream, const ConsumerFilter& filter,
                             RecentMessages& recent, uint64_t committed) {
  if (!is_counted_) return false;
  counted_ = std::max(counted_, std::min(next_ - 1, committed));
  if (committed > counted_ + kNearSequences) return false;
  while (counted_ < committed) {
    const auto message = recent.read(stream, counted_ + 1, committed - counted_);
    if (message.has_failed()) return false;
    if (message.is_found() && filter.takes(message.value()->subject)) ++pending_;
    ++counted_;
  }
  return true;
}

bool MessageFeed::count_new(const StreamSetup& stream, const ConsumerFilter& filter,
                            RecentMessages& recent) {
  if (wants_recount_) [[unlikely]] {
    wants_recount_ = false;
    rest();
    recount(stream, filter, recent);
  }
  const auto state = stream.store->committed(stream.id);
  if (!state) return true;
  const uint64_t committed = state.value().last_seq;
  // A recovered consumer near the end of its stream can count without a search.
  if (!is_counted_ && is_empty() && !lasts_ && committed < next_ + kNearSequences) {
    next_ = std::max(next_, state.value().first_seq);
    counted_ = next_ - 1;
    pending_ = 0;
    removals_ = state.value().removals;
    is_counted_ = missed_ = true;
  }
  const bool counts_replacements = missed_ && counted_ < committed;
  if (!count_near(stream, filter, recent, committed)) return false;
  // Another commit may have replaced them in turn.
  if (counts_replacements)
    if (const auto after = stream.store->committed(stream.id);
        after && after.value().removals != state.value().removals)
      return false;
  missed_ = false;
  return true;
}

// Returns how many messages to read at once from `lasts[at]` on. Nearby messages share one read.
size_t MessageFeed::close_by(size_t at) const {
  constexpr size_t kLooked = 8, kApart = 4;
  const size_t end = at + kLooked;
  if (end >= lasts_->seqs.size() || lasts_->seqs[end] < lasts_->seqs[at]) return 1;
  return lasts_->seqs[end] - lasts_->seqs[at] <= kLooked * kApart ? RecentMessages::kAheadMost : 1;
}

MessageFeed::Step MessageFeed::read_lasts(const StreamSetup& stream, size_t most,
                                          RecentMessages& recent) {
  ahead_lasts_ = true;
  size_t bytes = 0;
  for (uint64_t looked = 0; has_unread_lasts(); ++looked, ++lasts_->at) {
    if (ahead_.size() >= most || looked == kNearSequences || bytes >= kNearBytes) break;
    if (lasts_->seqs[lasts_->at] == kNoMore) continue;
    const auto message = recent.read(stream, lasts_->seqs[lasts_->at], close_by(lasts_->at));
    if (message.has_failed()) break;
    if (message.is_found()) {
      bytes += message.value()->payload.size();
      ahead_.push_back(message.value());
    } else {
      last_is_gone(lasts_->seqs[lasts_->at]);
    }
  }
  ahead_bytes_ = static_cast<uint32_t>(bytes);
  if (!ahead_.empty()) return Step::ready;
  if (has_unread_lasts()) return Step::search;
  lasts_.reset();
  return Step::at_end;
}

// The message was replaced or deleted. A replacement is counted as a new message.
void MessageFeed::last_is_gone(uint64_t& seq) {
  seq = kNoMore;
  missed_ = true;
  if (pending_ > 0) --pending_;
}

MessageFeed::Step MessageFeed::read_near(const StreamSetup& stream, const ConsumerFilter& filter,
                                         size_t most, RecentMessages& recent, uint64_t committed) {
  ahead_lasts_ = false;
  size_t bytes = 0;
  // Reads one extra message, to learn whether the last requested one is the final one.
  for (uint64_t looked = 0; next_ <= committed && ahead_.size() <= most; ++looked, ++next_) {
    if (looked == kNearSequences || bytes >= kNearBytes) break;
    const uint64_t likely = std::min(
        {committed - next_ + 1, uint64_t{most} + 1 - ahead_.size(), kNearSequences - looked});
    auto message = recent.read(stream, next_, likely);
    if (message.has_failed()) break;
    missed_ = missed_ || message.is_gone();
    if (message.is_gone() || !filter.takes(message.value()->subject)) continue;
    bytes += message.value()->payload.size();
    ahead_.push_back(std::move(message).value());
  }
  ahead_bytes_ = static_cast<uint32_t>(bytes);
  if (next_ > committed) pending_ = ahead_.size();  // now exact
  if (!ahead_.empty()) return Step::ready;
  return next_ > committed ? Step::at_end : Step::search;
}

MessageSearch MessageFeed::search(size_t most) const {
  MessageSearch search;
  search.from = next_;
  search.most = std::min(most, kLookedUpAtOnce) + 1;
  search.count = is_counted_ ? std::max(counted_ + 1, next_) : next_;
  if (!lasts_) return search;
  const auto from = lasts_->seqs.begin() + static_cast<ptrdiff_t>(lasts_->at);
  const auto left = std::min<size_t>(lasts_->seqs.size() - lasts_->at, search.most);
  search.listed.assign(from, from + static_cast<ptrdiff_t>(left));
  return search;
}

MessageSearch MessageFeed::confirm_end(size_t most) {
  rest();
  MessageSearch wanted = search(most);
  wanted.count = next_;
  wanted.confirms_end = true;
  return wanted;
}

void MessageFeed::found(FoundMessages found) {
  if (found.failed) return;
  if (found.counted) {
    const bool is_whole = found.counted->from <= next_;
    pending_ = (is_whole ? lasts_left() : pending_) + found.counted->messages;
    counted_ = found.counted->through;
    if (is_whole) removals_ = found.counted->removals;
    is_counted_ = true;
  }
  missed_ = found.missed && !found.confirms_end;
  ahead_bytes_ = static_cast<uint32_t>(found.bytes);
  ahead_ = std::move(found.messages);
  ahead_at_ = 0;
  ahead_lasts_ = has_unread_lasts();
  if (ahead_lasts_) {
    size_t at = 0;
    for (uint64_t looked = 0; looked < found.next; ++looked, ++lasts_->at) {
      if (at < ahead_.size() && ahead_[at]->seq == lasts_->seqs[lasts_->at])
        ++at;
      else if (lasts_->seqs[lasts_->at] != kNoMore)
        last_is_gone(lasts_->seqs[lasts_->at]);
    }
    return;
  }
  next_ = found.next;
  for (const MessageRef& message : ahead_) pending_ += message->seq > counted_ ? 1 : 0;
  counted_ = std::max(counted_, next_ - 1);
  if (found.at_end && next_ > counted_ && !found.confirms_end) pending_ = ahead_.size();
}

void MessageFeed::pop() {
  ++ahead_at_;
  if (pending_ > 0) --pending_;
}

uint64_t MessageFeed::next_seq() const {
  const bool some = !ahead_lasts_ && ahead_at_ < ahead_.size();
  return some ? ahead_[ahead_at_]->seq : next_;
}

size_t MessageFeed::lasts_left() const {
  if (!lasts_) return 0;
  const auto from = lasts_->seqs.begin() + static_cast<ptrdiff_t>(lasts_->at);
  const auto gone = std::count(from, lasts_->seqs.end(), kNoMore);
  return lasts_->seqs.size() - lasts_->at - static_cast<size_t>(gone) +
         (ahead_lasts_ ? ahead_.size() - ahead_at_ : 0);
}

void MessageFeed::refilter(uint64_t seq) {
  rest();
  if (lasts_left() == 0) *this = MessageFeed(seq);
  is_counted_ = false;
}

void MessageFeed::rest() {
  if (ahead_at_ < ahead_.size()) {
    const uint64_t seq = ahead_[ahead_at_]->seq;
    if (ahead_lasts_)
      while (lasts_->seqs[--lasts_->at] != seq) {
      }
    else
      next_ = seq;
  }
  ahead_ = {};
  ahead_at_ = ahead_bytes_ = 0;
}

}  // namespace pipit::js

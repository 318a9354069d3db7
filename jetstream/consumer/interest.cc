#include "jetstream/consumer/interest.h"

#include <algorithm>
#include <utility>

#include "protocol/to_size.h"

namespace pipit::js {
namespace {

// In a turn. More where much waits, as several consumers may each have done with many messages a turn;
// fewer where each message means to ask very many consumers.
constexpr size_t kLookedAtLeast = 512, kLookedAtMost = 4096, kAskedMost = 65'536;

size_t sum_of(const std::vector<store::SequenceRange>& ranges) {
  uint64_t sum = 0;
  for (const store::SequenceRange& range : ranges)
    if (range.first <= range.last) sum += range.last - range.first + 1;
  return to_size(sum);
}

}  // namespace

void Interest::done(store::SequenceRange range) {
  if (range.first > range.last) return;
  if (!done_.empty() && done_.back().last + 1 == range.first)
    done_.back().last = range.last;
  else
    done_.push_back(range);
}

void Interest::consumed(uint64_t seq) {
  done({seq, seq});
  consumed_.insert(seq);
}

void Interest::copied_below(uint64_t seq) {
  if (seq <= copied_below_) return;
  done({std::max<uint64_t>(copied_below_, 1), seq - 1});
  copied_below_ = seq;
}

bool Interest::may_go(const StreamSetup& stream, const store::MessageView& message) const {
  const Need need = ask_(message.seq, message.subject);
  if (need == Need::waiting) return false;
  const bool copied = copied_(message.subject);
  if (copied && message.seq >= copied_below_) return false;
  // A job waits for somebody who wants it.
  return stream.config.retention != Retention::workqueue || need == Need::done || copied ||
         consumed_.contains(message.seq);
}

// Goes on with what is left of `range`, and removes what may go, neighbours together.
void Interest::look_at(const StreamSetup& stream, RecentMessages& recent,
                       store::SequenceRange& range, size_t& left) {
  store::SequenceRange gone{1, 0};
  const auto remove = [&] {
    if (gone.first <= gone.last) (void)stream.store->remove(stream.id, gone, false);
    gone = {1, 0};
  };
  for (; range.first <= range.last && left > 0; ++range.first, --left) {
    const uint64_t likely = std::min<uint64_t>(range.last - range.first, left - 1) + 1;
    const auto message = recent.read(stream, range.first, likely);
    const bool is_gone = !message && message.error().code == Errc::invalid_argument;
    const bool goes = message && may_go(stream, *message.value());
    if ((message || is_gone) && !consumed_.empty()) consumed_.erase(range.first);
    if (is_gone) continue;
    if (!message) far_.push_back(range.first);
    if (!goes) {
      remove();
      continue;
    }
    if (gone.first > gone.last) gone.first = range.first;
    gone.last = range.first;
  }
  remove();
}

void Interest::judge(const StreamSetup& stream, std::span<const uint64_t> read,
                     const std::vector<MessageRef>& found) {
  for (const MessageRef& message : found)
    if (may_go(stream, *message))
      (void)stream.store->remove(stream.id, {message->seq, message->seq}, false);
  for (const uint64_t seq : read) consumed_.erase(seq);
}

bool Interest::run(const StreamSetup& stream, RecentMessages& recent) {
  if (stream.config.retention == Retention::limits) {
    done_.clear();
    consumed_.clear();
    all_from_.reset();
    return false;
  }
  size_t finished = 0;
  const auto state = stream.store->state(stream.id);
  if (!state) return false;
  for (store::SequenceRange& range : done_)
    range.first = std::max(range.first, state.value().first_seq);
  size_t left = std::clamp(sum_of(done_) / 4, kLookedAtLeast, kLookedAtMost);
  left = std::min(left, std::max<size_t>(kAskedMost / std::max<size_t>(asked_, 1), 1));
  // Many acknowledge twice, or too late: what has gone is not looked at again.
  consumed_.erase(consumed_.begin(), consumed_.lower_bound(state.value().first_seq));
  while (finished < done_.size() && left > 0) {
    look_at(stream, recent, done_[finished], left);
    if (done_[finished].first > done_[finished].last) ++finished;
  }
  done_.erase(done_.begin(), done_.begin() + static_cast<ptrdiff_t>(finished));
  if (all_from_ && left > 0) {
    store::SequenceRange rest{std::max(*all_from_, state.value().first_seq),
                              state.value().committed_seq};
    look_at(stream, recent, rest, left);
    if (rest.first > rest.last)
      all_from_.reset();
    else
      all_from_ = rest.first;
  }
  return !done_.empty() || all_from_.has_value();
}

}  // namespace pipit::js

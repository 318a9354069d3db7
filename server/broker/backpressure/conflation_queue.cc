#include "server/broker/backpressure/conflation_queue.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "protocol/subject.h"
#include "protocol/to_size.h"
#include "server/broker/served_subject.h"
#include "server/buffers/outgoing.h"

namespace pipit {
namespace {

// Copies `message` to `to`, into the memory that `to` has if that fits.
void copy_late(const proto::Message& message, HeldMessage& to) {
  const Outgoing copy{message.subject, message.reply, message.headers(), message.body()};
  const size_t room = copy.room();
  const bool fits =
      to.slab && to.slab.unique() && to.slab.capacity() >= room && to.slab.capacity() / 4 <= room;
  if (!fits) to.slab = net::make_slab(static_cast<uint32_t>(room));
  TextCursor at{reinterpret_cast<char*>(to.slab.bytes())};
  to.message = copy.write(at);
}

// Includes the allocator's overhead.
size_t bytes_of(const ConflationQueue::Late& late) {
  return sizeof late + sizeof(net::Slab) + 16 + late.held.slab.capacity();
}

// A status of a consumer or a request, such as "NATS/1.0 100 Idle Heartbeat".
bool has_status(std::string_view headers) {
  constexpr std::string_view kBegin = "NATS/1.0 ";
  return headers.starts_with(kBegin) && headers.size() > kBegin.size() &&
         headers[kBegin.size()] >= '0' && headers[kBegin.size()] <= '9';
}

constexpr std::string_view kUsualInbox = "_INBOX";

uint32_t hash_of_reply(std::string_view subject) {
  return static_cast<uint32_t>(std::hash<std::string_view>()(subject));
}

bool rule_applies(std::string_view pattern, std::string_view subject) {
  if (pattern.starts_with('*') || pattern.starts_with('>')) {
    if (subject.starts_with('$')) return false;
    if (pattern == ">") return true;
  }
  return proto::matches(pattern, subject);
}

}  // namespace

const SlowConsumerRule* find_rule(const std::vector<SlowConsumerRule>& rules,
                                  std::string_view subject) {
  for (const SlowConsumerRule& rule : rules)
    if (rule_applies(rule.subject, subject)) return &rule;
  return nullptr;
}

size_t ConflationQueue::Hash::operator()(const Key& key) const {
  return std::hash<std::string_view>()(key.subject) ^
         static_cast<size_t>(key.generation * 0x9e3779b97f4a7c15);
}

ConflationQueue::Key ConflationQueue::key_at(uint64_t place) const {
  const Late& late = newest_[to_size(place - popped_)];
  return {late.ref.generation, late.held.message.subject};
}

void ConflationQueue::expect_reply(std::string_view subject) {
  if (subject.empty() || subject.starts_with(kUsualInbox)) return;
  const uint32_t hash = hash_of_reply(subject);
  if (!replies_.empty() && replies_[last_reply_] == hash) return;
  if (replies_.size() < kMaxReplies) replies_.push_back(0);
  last_reply_ = (last_reply_ + 1) % replies_.size();
  replies_[last_reply_] = hash;
}

bool ConflationQueue::is_reply(std::string_view subject) const {
  if (subject.starts_with(kUsualInbox)) return true;
  return !replies_.empty() && std::ranges::find(replies_, hash_of_reply(subject)) != replies_.end();
}

bool ConflationQueue::has_any_of(uint32_t slot) const {
  const auto last = last_of_.find(slot);
  return last != last_of_.end() && front().number <= last->second;
}

SlowConsumer ConflationQueue::action_for(const SubscriptionRecord& sub,
                                         const proto::Message& message) const {
  // Each message for a queue group has one receiver, and a client that subscribes for N messages needs all N.
  // Those of history and presence build on each other.
  if (sub.queue_size > 0 || sub.max > 0 || message.reply.starts_with("$JS.") ||
      has_status(message.headers()) || is_reply(message.subject) ||
      ServedSubject::of_subscription(sub.subject()))
    return SlowConsumer::disconnect;
  const SlowConsumerRule* const rule = find_rule(rules_, message.subject);
  return rule == nullptr ? SlowConsumer::disconnect : rule->action;
}

bool ConflationQueue::keep(const router::SubRef& ref, const SubscriptionRecord& sub,
                           const proto::Message& message, int64_t now_ns) {
  const SlowConsumer action = action_for(sub, message);
  if (action == SlowConsumer::disconnect) return false;
  if (action == SlowConsumer::keep_newest) {
    if (!thinned_ && !newest_.empty() &&
        (now_ns - newest_.front().since_ns >= kPatienceNs || newest_.bytes > max_bytes_ / 2))
      thin_out();
    if (thinned_)
      if (const auto known = places_.find(Key{ref.generation, message.subject});
          known != places_.end()) {
        Late& late = newest_[to_size(*known - popped_)];
        newest_.bytes -= bytes_of(late);
        copy_late(message, late.held);
        newest_.bytes += bytes_of(late);
        ++dropped_;
        return true;
      }
  }
  Late late{++last_number_, now_ns, ref, {}};
  copy_late(message, late.held);
  last_of_[ref.sub] = late.number;
  if (action == SlowConsumer::keep_newest) {
    newest_.push(std::move(late));
    if (thinned_) places_.insert(popped_ + newest_.size() - 1);
    while (newest_.size() > 1 &&
           (newest_.bytes > max_bytes_ || (thinned_ && newest_.size() > kMaxSubjects)))
      drop_front(newest_);
  } else {
    oldest_.push(std::move(late));
    cut_ |= now_ns - oldest_.front().since_ns >= kPatienceNs || oldest_.bytes > max_bytes_ / 2;
    while (cut_ && oldest_.size() > 1 && oldest_.bytes > kOldestMax) drop_front(oldest_);
  }
  return true;
}

void ConflationQueue::Queue::push(Late&& late) {
  bytes += bytes_of(late);
  all_.push_back(std::move(late));
}

void ConflationQueue::Queue::pop() {
  bytes -= bytes_of(front());
  all_[head_++].held = {};
  if (empty()) {
    take();
  } else if (head_ > 256 && head_ * 2 > all_.size()) {
    all_.erase(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(head_));
    head_ = 0;
  }
}

std::vector<ConflationQueue::Late> ConflationQueue::Queue::take() {
  all_.erase(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(head_));
  head_ = bytes = 0;
  return std::exchange(all_, {});
}

void ConflationQueue::thin_out() {
  std::vector<Late> all = newest_.take();
  thinned_ = true;
  for (Late& late : all) {
    const auto known = places_.find(Key{late.ref.generation, late.held.message.subject});
    if (known == places_.end()) {
      newest_.push(std::move(late));
      places_.insert(popped_ + newest_.size() - 1);
      continue;
    }
    Late& older = newest_[to_size(*known - popped_)];
    newest_.bytes += bytes_of(late) - bytes_of(older);
    older.held = std::move(late.held);
    ++dropped_;
  }
}

const ConflationQueue::Queue& ConflationQueue::next() const {
  if (oldest_.empty()) return newest_;
  if (newest_.empty()) return oldest_;
  return newest_.front().number < oldest_.front().number ? newest_ : oldest_;
}

void ConflationQueue::pop() { forget_front(&next() == &newest_ ? newest_ : oldest_); }

void ConflationQueue::drop_front(Queue& queue) {
  forget_front(queue);
  ++dropped_;
}

void ConflationQueue::forget_front(Queue& queue) {
  if (&queue == &newest_) {
    if (thinned_) places_.erase(popped_);
    ++popped_;
  }
  queue.pop();
  if (oldest_.empty()) cut_ = false;
  if (empty()) last_of_ = decltype(last_of_)();
  if (thinned_ && newest_.empty()) {
    thinned_ = false;
    places_ = Places(0, Hash{this}, Equal{this});  // clear() would keep its memory
  }
}

}  // namespace pipit

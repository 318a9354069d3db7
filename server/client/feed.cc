// The queue between the callback of a subscription and the coroutines of pipit/feed.h.
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pipit/feed.h"
#include "server/client/client_link.h"

namespace pipit {
namespace {

constexpr const char* kFeedNext = "next";
// Above this backlog a feed slows publishers down. The default limits leave room for the messages
// already queued in the client.
constexpr FeedLimits kFeedBacklog{.messages = 65536, .bytes = size_t{8} << 20};
// A feed that has not been read for this long no longer slows publishers down.
constexpr std::chrono::seconds kFeedIdle{1};

void fail_reader(const FeedQueue::Reader& reader, Error error) {
  if (error.code == Errc::timeout) error.text = "timed out waiting for a message";
  if (!reader.settled->exchange(true)) reader.take(std::move(error));
}

}  // namespace

Result<Feed<Message>> subscribe(Client& client, std::string_view subject, std::string_view queue,
                                FeedLimits limits) noexcept {
  auto messages = std::make_shared<FeedQueue>(limits);
  auto subscription = client.subscribe(subject, queue, [messages](const MessageView& message) {
    messages->push(std::make_shared<Message>(message.retain()),
                   message.subject.size() + message.reply.size() + message.headers.size() +
                       message.payload.size());
  });
  if (!subscription.ok()) return subscription.take_error();
  return Feed<Message>(std::move(messages), std::move(subscription).value());
}

void FeedQueue::attach(Subscription subscription) {
  const std::lock_guard lock(mutex_);
  link_ = subscription.link_;
  state_ = subscription.state_;
  if (subscription.state_ != nullptr) subscription.state_->retains = true;
  subscription_ = std::move(subscription);
}

bool FeedQueue::push(Item item, size_t bytes) {
  std::unique_lock lock(mutex_);
  if (closed_) {
    lock.unlock();
    if (on_unread_) on_unread_(item);
    return true;
  }
  const auto state = state_.lock();
  const bool can_pause = state != nullptr && state->own.on_resumed;
  const bool full = counts_.messages >= limits_.messages || counts_.bytes + bytes > limits_.bytes;
  const bool fits = can_pause || !full || counts_.messages == 0;
  if (fits) {
    entries_.push_back({std::move(item), bytes});
    ++counts_.messages;
    counts_.bytes += bytes;
  } else {
    add_gap();
  }
  if (state != nullptr && !can_pause) {
    const bool has_backlog =
        entries_.size() > kFeedBacklog.messages || counts_.bytes > kFeedBacklog.bytes;
    state->behind.store(has_backlog && std::chrono::steady_clock::now() - read_at_ < kFeedIdle,
                        std::memory_order_relaxed);
  }
  lock.unlock();
  serve_waiting();
  if (can_pause) state->paused = waiting_.empty();  // until a reader has to wait
  return fits;
}

void FeedQueue::add_gap() {
  if (entries_.empty() || entries_.back().item != nullptr) entries_.push_back({nullptr, 0});
  ++entries_.back().size;
  ++counts_.dropped;
}

void FeedQueue::note_dropped() {
  const std::scoped_lock lock(mutex_);
  if (!closed_) add_gap();
}

FeedQueue::Counts FeedQueue::counts() {
  const std::scoped_lock lock(mutex_);
  return counts_;
}

bool FeedQueue::is_ready() {
  const std::scoped_lock lock(mutex_);
  return !entries_.empty() || end_.has_value();
}

std::optional<Result<FeedQueue::Item>> FeedQueue::try_take() {
  const std::scoped_lock lock(mutex_);
  if (!entries_.empty()) return take_front();
  if (end_) return Result<Item>(*end_);
  return std::nullopt;
}

Result<FeedQueue::Item> FeedQueue::take_front() {
  Entry entry = std::move(entries_.front());
  entries_.pop_front();
  if (entry.item == nullptr)
    return Error{Errc::slow_consumer, 0, kFeedNext,
                 "the queue was full; messages dropped: " + std::to_string(entry.size)};
  --counts_.messages;
  counts_.bytes -= entry.size;
  return std::move(entry.item);
}

void FeedQueue::put_back(Item item) {
  std::unique_lock lock(mutex_);
  if (closed_) {
    lock.unlock();
    if (on_unread_) on_unread_(item);
    return;
  }
  entries_.push_front({std::move(item), 0});
  ++counts_.messages;
  lock.unlock();
  (void)link_->post([self = shared_from_this()](const Result<void>&) { self->serve_waiting(); },
                    kFeedNext);
}

void FeedQueue::end(const Error& why) {
  {
    const std::lock_guard lock(mutex_);
    if (!end_) end_ = why;
  }
  serve_waiting();
}

void FeedQueue::close() {
  if (link_ != nullptr && link_->is_inherited()) return;
  const auto self = shared_from_this();
  std::deque<Entry> unread;
  {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    end_ = Error{Errc::closed, 0, kFeedNext, "the subscription was closed"};
    unread.swap(entries_);
    counts_.messages = counts_.bytes = 0;
  }
  subscription_.close();  // SubscriptionState::on_gone then serves the readers
  if (!on_unread_) return;
  for (const Entry& entry : unread)
    if (entry.item != nullptr) on_unread_(entry.item);
}

bool FeedQueue::serve(const Reader& reader) {
  std::unique_lock lock(mutex_);
  if (entries_.empty() && !end_) return false;
  if (reader.settled->exchange(true)) return true;
  Result<Item> result = entries_.empty() ? Result<Item>(*end_) : take_front();
  read_at_ = std::chrono::steady_clock::now();
  lock.unlock();
  reader.take(std::move(result));
  return true;
}

// A reader's callback may call next() or close(), so no iterator is kept across it.
void FeedQueue::serve_waiting() {
  while (!waiting_.empty()) {
    auto first = waiting_.extract(waiting_.begin());
    const auto reader = first.mapped().lock();
    if (reader != nullptr && !serve(*reader)) return void(waiting_.insert(std::move(first)));
    link_->cancel_timer(first.key());
  }
}

Result<void> FeedQueue::next(std::chrono::milliseconds timeout, Reader reader) {
  if (serve(reader)) return {};
  if (link_->here()) {
    wait(timeout, std::move(reader));
    return {};
  }
  return link_->post(
      [self = shared_from_this(), timeout, reader = std::move(reader)](const Result<void>&) {
        if (!self->serve(reader)) self->wait(timeout, reader);
      },
      kFeedNext);
}

// Loops that cancel their next() on a silent subject must not fill the list.
void FeedQueue::drop_cancelled_readers() {
  std::vector<uint64_t> timers;
  for (const auto& [timer, reader] : waiting_)
    if (const auto open = reader.lock(); open == nullptr || open->settled->load())
      timers.push_back(timer);
  for (const uint64_t timer : timers) {
    waiting_.erase(timer);
    link_->cancel_timer(timer);
  }
  readers_kept_ = waiting_.size();
}

void FeedQueue::wait(std::chrono::milliseconds timeout, Reader reader) {
  if (waiting_.size() > 2 * readers_kept_) drop_cancelled_readers();
  const auto own = std::make_shared<Reader>(std::move(reader));
  const uint64_t timer = link_->next_number();
  auto waits = link_->start_timer(
      timer, timeout,
      [self = shared_from_this(), own, timer](const Error& over) {
        self->waiting_.erase(timer);
        fail_reader(*own, over);
      },
      kFeedNext);
  if (!waits.ok()) return fail_reader(*own, waits.take_error());
  waiting_.emplace(timer, own);
  // Unless close() has set another error, a drain or a reload has removed the subscription.
  const auto on_gone = [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    const auto gone = self->state_.lock();
    self->end(gone != nullptr && gone->drains
                  ? Error{Errc::closed, 0, kFeedNext, "the subscription was drained"}
                  : Error{Errc::denied, 0, kFeedNext, "the subscription is no longer allowed"});
  };
  const auto state = state_.lock();
  if (state == nullptr || (!state->counts.load() && state->drain_number == 0)) return on_gone();
  if (!state->on_gone) state->on_gone = on_gone;
  if (std::exchange(state->paused, false)) state->own.on_resumed();
}

}  // namespace pipit

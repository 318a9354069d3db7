#include "jetstream/transfer/chunk_receiver.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "jetstream/config/memory_sizes.h"

namespace pipit::js {
namespace {

// Limits the buffered bytes. Well-behaved clients wait for each chunk's reply.
constexpr size_t kWaitingMost = 72u << 20;
constexpr std::chrono::milliseconds kLookForEnd(250);
constexpr int kLooksForChunk = 20;  // 5 s

Error restore_is_cancelled() { return {Errc::closed, 0, "restore", "the server is shutting down"}; }

}  // namespace

bool ChunkReceiver::receive(const HostMessage& message) {
  const std::lock_guard lock(mutex_);
  if (closed_ || without_reply_) return false;
  if (message.reply.empty()) without_reply_ = true;
  if (!waiting_.empty() &&
      waiting_bytes_ + message.payload.size() >
          std::min<uint64_t>(kWaitingMost, room_in_transit(transfers_.memory())))
    too_many_ = true;
  arrived_.notify_one();
  if (without_reply_ || too_many_) return true;
  waiting_bytes_ += message.payload.size();
  waiting_.push_back({std::string(message.reply), std::string(message.payload)});
  return true;
}

void ChunkReceiver::answer_current() {
  if (std::exchange(has_current_, false)) transfers_.publish(std::move(current_.reply), {}, {});
}

// Returns false after the client's last chunk.
Result<bool> ChunkReceiver::next() {
  if (ended_) return false;
  answer_current();
  std::unique_lock lock(mutex_);
  for (int looks = 0; waiting_.empty(); ++looks) {
    if (without_reply_)
      return Error{Errc::invalid_argument, 0, "restore", "a chunk came without a reply subject"};
    if (too_many_)
      return Error{Errc::invalid_argument, 0, "restore",
                   "the client sent chunks without waiting for their replies"};
    if (looks == kLooksForChunk && !is_patient_)
      return Error{Errc::timeout, 0, "restore",
                   "the restore is stalled: timed out waiting for the next chunk"};
    const auto has_news = [this] { return !waiting_.empty() || without_reply_; };
    if (arrived_.wait_for(lock, kLookForEnd, has_news)) continue;
    lock.unlock();
    if (!transfers_.rest()) return restore_is_cancelled();
    lock.lock();
  }
  current_ = std::move(waiting_.front());
  waiting_.pop_front();
  waiting_bytes_ -= current_.bytes.size();
  at_ = 0;
  bytes_ += current_.bytes.size();
  ended_ = current_.bytes.empty();
  has_current_ = true;
  return !ended_;
}

Result<size_t> ChunkReceiver::read(char* out, size_t size) {
  if (!has_current_ || at_ == current_.bytes.size()) {
    if (transfers_.is_cancelled()) return restore_is_cancelled();
    const auto more = next();
    if (!more) return more.error();
    if (!more.value()) return size_t{0};
  }
  const size_t part = std::min(size, current_.bytes.size() - at_);
  std::memcpy(out, current_.bytes.data() + at_, part);
  at_ += part;
  return part;
}

Result<void> ChunkReceiver::read_to_end() {
  for (;;) {
    const auto more = next();
    if (!more) return more.error();
    if (!more.value()) return {};
  }
}

std::string ChunkReceiver::last_reply() {
  if (!has_current_ && !next()) return {};
  has_current_ = false;
  const std::lock_guard lock(mutex_);
  closed_ = true;
  return std::move(current_.reply);
}

}  // namespace pipit::js

#include "protocol/jetstream/puller.h"

#include <algorithm>
#include <utility>

namespace pipit::js {

PullRequest Puller::next(PullRequest wanted) {
  const bool is_large = std::exchange(is_large_, false);
  wanted.batch = is_large ? 1 : std::min<int64_t>(allowed(wanted.batch), INT32_MAX - outstanding_);
  wanted.max_bytes = is_large ? 0 : std::min<int64_t>(wanted.max_bytes, INT32_MAX);
  bytes_left_ = outstanding_ > 0 ? 0 : static_cast<uint32_t>(wanted.max_bytes);
  outstanding_ += static_cast<int32_t>(wanted.batch);
  got_none_ = true;
  return wanted;
}

void Puller::on_message(size_t bytes) {
  got_none_ = false;
  forget(bytes_left_ > 0 && bytes >= bytes_left_ ? outstanding_ : 1);
  bytes_left_ -= static_cast<uint32_t>(std::min<size_t>(bytes, bytes_left_));
}

Puller::Step Puller::on_status(const PullStatus& status, PullRequest* limits, int64_t batch) {
  using enum PullStatus::Kind;
  const PullStatus::Kind kind = status.kind;
  if (kind == heartbeat) return Step::wait;
  if (kind == batch_completed) return Step::ask;  // the next request may be open by now
  const int64_t left = batch == 0 ? outstanding_ : status.pending.value_or(batch);
  forget(left);
  if (kind == no_messages || kind == timeout || kind == requests_pending) return Step::drained;
  if (kind == max_waiting) return Step::retry;
  if (kind == too_large)
    is_large_ = batch == 0 ? got_none_ : left == batch;
  else if (kind == max_batch && status.max_batch > 0 && status.max_batch < left)
    max_batch_ = static_cast<uint16_t>(std::min<int64_t>(status.max_batch, UINT16_MAX));
  else if (kind == max_expires && limits && limits->expires_ns > 1)
    limits->expires_ns /= 2;
  else if (kind == max_bytes && limits && limits->max_bytes > 1)
    limits->max_bytes /= 2;
  else if (kind != other || !status.pending)  // only a request that was accepted has `pending`
    return Step::fail;
  return Step::ask;
}

void Puller::forget(int64_t messages) {
  outstanding_ -= static_cast<int32_t>(std::min<int64_t>(messages, outstanding_));
}

}  // namespace pipit::js

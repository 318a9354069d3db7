// Puller: the loop by which a client pulls from one consumer. It counts what was requested and has not arrived, and decides
// whether a request is due, how large it may be, and what follows a status.
//
// It has no socket, clock or callback. Its owner sends the requests of next() with the owner's permissions, reports each
// answer, and calls forget() if answers are overdue. One thread at a time.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "protocol/jetstream/pull_request.h"
#include "protocol/jetstream/pull_status.h"

namespace pipit::js {

class Puller {
 public:
  // The owner's next action after a status.
  enum class Step : uint8_t {
    wait,     // the request is still open
    ask,      // call next()
    drained,  // the consumer had no more messages for this request
    retry,    // call next() after a pause
    fail,     // the status says why no request can succeed
  };

  // True if a request is due, because at most `overlap` messages are outstanding.
  bool is_due(int64_t overlap = 0) const { return outstanding_ <= overlap; }
  int64_t outstanding() const { return outstanding_; }
  // Returns `batch`, limited to the consumer's max_batch once a refusal has named that.
  int64_t allowed(int64_t batch) const {
    return max_batch_ > 0 ? std::min<int64_t>(batch, max_batch_) : batch;
  }
  // Returns the request to send: `wanted`, with a batch that is allowed(). If the next message has not fitted into a whole
  // request, it asks for one message of any size.
  PullRequest next(PullRequest wanted);
  // `bytes`: of subject, reply, headers and payload. A request that they fill exactly ends without a status, which is noticed
  // only if requests do not overlap.
  void on_message(size_t bytes = 0);
  // If the consumer refuses expires_ns or max_bytes, that is halved in `limits`; without `limits` the refusal fails.
  // `batch`: of the request that `status` answers. 0: only one request is open at a time, and `status` ends it.
  Step on_status(const PullStatus& status, PullRequest* limits = nullptr, int64_t batch = 0);
  // Stops waiting for messages, by default for all, because a request or its answers were lost.
  void forget(int64_t messages = INT32_MAX);

 private:
  // These members are small, because each connected MQTT session has a Puller.
  int32_t outstanding_ = 0;
  uint32_t bytes_left_ = 0;  // of the only open request; 0: they are not counted
  uint16_t max_batch_ = 0;   // 0: the consumer has refused no batch
  bool got_none_ = false;    // no message has arrived since the latest request
  bool is_large_ = false;    // the next message has not fitted into a whole request
};

}  // namespace pipit::js

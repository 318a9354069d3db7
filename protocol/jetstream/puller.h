// Puller: the loop by which a client pulls from one consumer. It counts what was requested and has not arrived, and decides
// whether a request is due, how large it may be, and what follows a status.
//
// It has no socket, clock or callback. Its owner sends the requests of next() with the owner's permissions, reports each
// answer, and calls forget() if answers are overdue. One thread at a time.
#pragma once
#include <cstddef>
#include <cstdint>

#include "protocol/jetstream/pull_request.h"
#include "protocol/jetstream/pull_status.h"

namespace pipit::js {

class Puller {
 public:
  // What follows a status.
  enum class Step : uint8_t {
    wait,     // the request is still open
    ask,      // call next()
    drained,  // the consumer had no more messages for this request
    retry,    // call next() after a pause
    fail,     // the status says why no request can succeed
  };

  // Whether to send a request: no more than `overlap` messages are outstanding.
  bool is_due(int64_t overlap = 0) const { return outstanding_ <= overlap; }
  // Returns the request to send. That is `wanted`, unless the next message has not fitted into a whole request: then it asks
  // for one message of any size.
  PullRequest next(PullRequest wanted);
  // `bytes`: of subject, reply, headers and payload. A request that they fill exactly ends without a status, which is noticed
  // only if requests do not overlap.
  void on_message(size_t bytes = 0);
  // `limits`: if the consumer refuses its batch, expires_ns or max_bytes, that is lowered, unless it is 0. Without it such a
  // refusal fails. `batch`: of the request that `status` answers; needed only if requests overlap.
  Step on_status(const PullStatus& status, PullRequest* limits = nullptr, int64_t batch = 0);
  // These messages will not arrive, because a request or its answers were lost.
  void forget(int64_t messages = INT32_MAX);

 private:
  // Each connected MQTT session has these.
  int32_t outstanding_ = 0;
  uint32_t bytes_left_ = 0;  // of the only open request; 0: they are not counted
  bool got_none_ = false;    // since the latest request
  bool is_large_ = false;    // the next message
};

}  // namespace pipit::js

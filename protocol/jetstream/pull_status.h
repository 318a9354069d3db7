// PullStatus: what a consumer answers to a pull request, other than a message. Pure; any thread.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>

namespace pipit::js {

struct PullStatus {
  enum class Kind : uint8_t {
    heartbeat,
    no_messages,       // for a request with no_wait
    timeout,           // nats-server 2.9 also sends it for a partly served no_wait request
    requests_pending,  // for a request with no_wait: earlier requests take all messages
    batch_completed,   // follows the last message if bytes are left; not sent by nats-server 2.9
    too_large,         // the next message has more bytes than the request has left
    // The request exceeds this setting of the consumer.
    max_waiting,
    max_batch,
    max_expires,
    max_bytes,
    no_consumer,
    deleted,
    shutdown,
    other,  // also an answer without a status
  };
  Kind kind = Kind::other;
  std::string_view text = {};           // after the code: "Consumer Deleted"
  int64_t max_batch = 0;                // only for Kind::max_batch
  std::optional<int64_t> pending = {};  // the request's undelivered messages
  int64_t last_consumer_seq = 0;        // in a heartbeat: the last delivery's sequence
};

// The result refers to `headers`, which is a header block.
PullStatus parse_pull_status(std::string_view headers);

}  // namespace pipit::js

// ConsumerStats: the values that monitoring samples every few seconds. Unlike a ConsumerReport, a
// sample does not change the consumer.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "jetstream/setup/consumer_setup.h"

namespace pipit::js {

// Messages that were delivered max_deliver times without success, and that the stream still has.
struct GivenUp {
  static constexpr size_t kListed = 5;

  uint64_t count = 0;
  int64_t last_ns = 0;           // when the latest failed (Unix time); 0: none since startup
  std::vector<uint64_t> seqs{};  // the first sequences, at most kListed
};

// Statistics of a consumer that uses a metadata key of config/job_keys.h.
struct JobFigures {
  std::string receiver{};  // the stream that gets its dead letters; empty: none
  std::string refusal{};   // why that stream rejects them now; empty: it accepts them
  uint64_t dying = 0;      // failed jobs whose dead letters are not stored yet
  uint64_t replaying = 0;  // replayed dead letters that are unfinished
  // The numbers of dead letters since startup, and the Unix time of the latest one.
  uint64_t max_deliver_letters = 0, terminated_letters = 0;
  int64_t letter_ns = 0;
  uint64_t held = 0;         // jobs that wait for an earlier one of their key
  uint64_t first_held = 0;   // a lower bound of the held jobs' sequences; 0: none
  uint64_t active_keys = 0;  // keys with pending or held jobs
  uint64_t first_dying = 0;  // the lowest stream sequence among the `dying` jobs; 0: none
  // The dead-letter stream is gone. Given-up and terminated jobs wait for another one.
  bool lacks_receiver = false;
  // The pending job that has blocked later jobs of its key for the longest time.
  struct Blocker {
    std::string key{};
    uint64_t seq = 0, held = 0;  // `seq` 0: there is none
    int64_t since_ns = 0;
  } blocker{};
};

struct ConsumerStats {
  // The number of clients whose inboxes are listed.
  static constexpr size_t kReaders = 8;

  ConsumerRef consumer;
  std::shared_ptr<const ConsumerFilter> filter;
  uint64_t delivered = 0;     // deliveries so far
  uint64_t redeliveries = 0;  // of these, repetitions since the server started
  uint64_t next_seq = 0;      // the first undelivered sequence
  uint64_t lasts = 0;         // undelivered messages before it, as in ConsumerReport
  uint64_t ack_pending = 0;   // delivered and not acknowledged
  uint64_t redelivered = 0;   // of these, delivered more than once
  uint64_t requests = 0;      // pull requests that wait
  int64_t delivered_ns = 0;   // Unix time of the latest delivery; 0: none since the start
  int64_t acked_ns = 0;       // Unix time of the latest acknowledgement
  bool paused = false;
  GivenUp given_up{};
  std::shared_ptr<const JobFigures> jobs{};  // null without job queue features
  // The subjects at which its clients receive messages. Several may belong to one client.
  std::vector<std::string> readers{};
};

}  // namespace pipit::js

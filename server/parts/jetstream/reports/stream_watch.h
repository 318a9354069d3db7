// StreamWatch scans all streams and consumers periodically, and reports those that need attention.
// It keeps state for the consumers with the most lag, because some problems show only over time.
//
// look() is called by one thread at a time, which may wait for reactors and the disk.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "jetstream/jetstream.h"
#include "server/parts/monitor/forecast.h"
#include "server/parts/monitor/stream_samples.h"

namespace pipit {

class StreamWatch {
 public:
  explicit StreamWatch(int64_t minute_ns) : minute_ns_(minute_ns) {}

  // `start_ns`: when the server began. `now_ns`: Unix time.
  StoreSample look(const js::JetStream& jetstream, const StreamsWanted& wanted, int64_t start_ns,
                   int64_t now_ns);

 private:
  // One measurement of a lagging consumer.
  struct Sample {
    int64_t at_ns = 0;
    uint64_t waiting = 0, next_seq = 0, first_seq = 0;
    int64_t oldest_ns = 0;
  };
  struct Note {
    uint64_t next_seq = 0;  // oldest_ns is the time of the first message from there on
    int64_t oldest_ns = 0;
    int64_t full_since_ns = 0;  // when max_ack_pending was reached; 0: it is not reached
    int64_t full_acked_ns = 0;  // the time of the latest acknowledgement at that point
    Sample before, latest;      // `before` is at least a minute old; 0: there is none yet
    Backlog backlog;            // is kept until the stream has removed it
    uint64_t misses = 0;        // backlogs in a row that were removed with unread messages
    int64_t missed_ns = 0;      // when the latest miss was detected
    int64_t seen_ns = 0;
  };
  struct Candidate;
  struct Now {
    int64_t ns, start_ns;
    bool one_stream;  // the query asks for all consumers of one stream
  };

  static bool furthest_first(const Candidate& a, const Candidate& b);
  static void keep_for_judging(std::vector<Candidate>& all, size_t most);
  static ConsumerSample take(const js::ConsumerStats& stats, const StreamSample& stream,
                             uint64_t waiting);
  void look_at(js::StreamStats& seen, StreamSample& stream, std::vector<Candidate>& candidates,
               const Now& now) const;
  int64_t oldest_of(const Candidate& candidate, Note& note) const;
  bool keeps_missing(const Candidate& candidate, Note& note, int64_t now_ns) const;
  void judge(Candidate& candidate, Note& note, int64_t now_ns) const;

  const int64_t minute_ns_;                   // Broker::health_minute_ns
  std::unordered_map<uint64_t, Note> notes_;  // by a hash of the names
};

}  // namespace pipit

// Deletions in a full bucket. A client deletes a key or an object by publishing a message, which the limits of stream,
// account and server would refuse just when room is needed. Two kinds of messages pass these limits:
//
// - a roll-up of a subject that is no larger than the newest message there, as object stores send it;
// - the marker of a key that exists (KV-Operation DEL or PURGE), which may be larger than the value.
//
// A marker that leaves a limit exceeded stays only until watchers and mirrors have had time to read it. Then it is removed
// together with its key's history, so that deletions cannot grow a stream.
#pragma once
#include <cstdint>
#include <list>
#include <string>

#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/ingest.h"
#include "protocol/instant.h"

namespace pipit::js {

// True if `publish`, which has passed its checks, is one of these two kinds and a limit might refuse it.
bool is_deletion_beyond_limits(const StreamSetup& stream, const Publish& publish);

// The markers of one stream that exceed a limit. On the stream's reactor.
// `failures` is Progress::failures(): a failure takes messages back, and others get their sequences.
class ExcessMarkers {
 public:
  // Call it after a publish with `beyond_limits` was stored as `seq`, and after its roll-up.
  void stored(const StreamSetup& stream, const Publish& publish, uint64_t seq, Instant now,
              uint64_t failures);
  // When to call remove_due(); none: no marker waits.
  Instant next_at() const { return markers_.empty() ? Instant() : markers_.front().due; }
  void remove_due(const StreamSetup& stream, Instant now, uint64_t failures);

 private:
  struct Marker {
    std::string subject;
    uint64_t seq = 0, failures = 0;
    Instant due;
  };
  void remove_oldest(const StreamSetup& stream, uint64_t failures);

  std::list<Marker> markers_;
};

}  // namespace pipit::js

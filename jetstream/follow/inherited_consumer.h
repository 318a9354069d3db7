// InheritedConsumer: the durable consumer by which nats-server, from 2.14 on, has read a work queue or an interest stream
// for a mirror or a source. It outlasts an import, and keeps every message that it has not acknowledged.
//
// The import marks each mirror and source. The mark proves that only nats-server has copied so far, so that the consumer
// and the copies agree. A remote follower with a mark continues the consumer; a local one takes its position and deletes it.
// Stores that an earlier release has imported have no marks. There only the copies themselves are proof.
//
// One thread at a time; the calls may wait for the disk.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "jetstream/config/settings.h"
#include "jetstream/follow/origin.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/homes.h"

namespace pipit::js {

class InheritedConsumer {
 public:
  // All three outlive this. `source`: the mirror of `stream`, or one of its sources.
  InheritedConsumer(const Settings& settings, const StreamSetup& stream, const StreamSource& source)
      : settings_(settings), stream_(stream), source_(source) {}

  // Reads the mark. If the disk fails later, the other calls go by what was read last.
  Result<void> load() const;
  // The consumer need not exist, and another server's may have the same name.
  std::string name() const;
  void mark() const;
  void unmark() const;
  bool is_marked() const;

  struct Found {
    uint64_t next = 0;  // the first sequence that it has not acknowledged
    // True if the consumer is not older than the copying stream, and has the source's filters.
    bool fits = false;
  };
  // Looks at an origin in the same account, on its reactor. Nothing: there is no such consumer. Fails like Homes::run().
  Result<std::optional<Found>> find(Homes& homes, const SetupRef& origin,
                                    const Origin& wanted) const;
  void remove(Homes& homes, const SetupRef& origin) const;

 private:
  uint64_t mark_value() const;

  const Settings& settings_;
  const StreamSetup& stream_;
  const StreamSource& source_;
  mutable uint64_t mark_ = 0;  // as it was read last; 0: there is none
};

}  // namespace pipit::js

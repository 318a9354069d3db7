// JobStreams: how the consumers of one account find and reach the streams that take their failed jobs. The Catalogue keeps it
// up to date; any thread reads it.
#pragma once
#include <string>

#include "jetstream/stream/advisory_streams.h"
#include "jetstream/stream/homes.h"

namespace pipit::js {

struct JobStreams {
  Homes& homes;
  AdvisoryStreams advisories = {};

  // Any stream that is new or has changed.
  void put(const SetupRef& stream) { advisories.put(stream); }
  void remove(const std::string& name) { advisories.remove(name); }
};

}  // namespace pipit::js

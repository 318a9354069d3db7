// JobStreams: how the consumers of one account find and reach the streams that take their failed jobs. The Catalogue keeps it
// up to date; any thread reads it.
#pragma once
#include <string>

#include "jetstream/stream/advisory_streams.h"
#include "jetstream/stream/homes.h"
#include "jetstream/stream/receivers.h"

namespace pipit::js {

struct JobStreams {
  Homes& homes;
  AdvisoryStreams advisories = {};
  Receivers receivers = {};

  // [worker] Call put() for every new or updated stream. Both functions wait until the affected
  // consumers have seen the change.
  void put(const SetupRef& stream);
  void remove(const std::string& name);
};

}  // namespace pipit::js

#include "jetstream/stream/job_streams.h"

#include "jetstream/stream/stream.h"

namespace pipit::js {
namespace {

void notify_origins(Homes& homes, const Receivers::Origins& origins) {
  for (const std::string& name : origins)
    homes.run(homes.of(name), [name](Shard& shard) {
      if (Stream* const origin = shard.find(name)) origin->consumers().find_receivers();
    });
}

}  // namespace

void JobStreams::put(const SetupRef& stream) {
  advisories.put(stream);
  notify_origins(homes, receivers.put(stream));
}

void JobStreams::remove(const std::string& name) {
  advisories.remove(name);
  notify_origins(homes, receivers.remove(name));
}

}  // namespace pipit::js

#include "jetstream/stream/job_streams.h"

#include "jetstream/stream/stream.h"
#include "protocol/quote.h"

namespace pipit::js {
namespace {

// Logs a warning if the open stream `name` can never store dead letters in `receiver`.
void check_pair(Homes& homes, const SetupRef& receiver, const std::string& name) {
  (void)homes.run(homes.of(name), [&](Shard& shard) {
    const Stream* const origin = shard.find(name);
    const std::string_view why = origin ? why_no_letters(*receiver, origin->setup()) : "";
    if (!why.empty())
      shard.settings().log(Settings::Say::warning, "Stream " + proto::quoted(receiver->name()) +
                                                       " cannot store the dead letters of " +
                                                       proto::quoted(name) + ": " +
                                                       std::string(why));
  });
}

// The streams of a closed shard look for their receivers when they open again.
void notify_origins(Homes& homes, const Receivers::Origins& origins, bool is_deleted) {
  for (const std::string& name : origins)
    (void)homes.run(homes.of(name), [&](Shard& shard) {
      if (Stream* const origin = shard.find(name)) origin->consumers().find_receivers(is_deleted);
    });
}

}  // namespace

void JobStreams::put(const SetupRef& stream) {
  advisories.put(stream);
  const Receivers::Origins origins = receivers.put(stream);
  notify_origins(homes, origins, false);
  for (const SetupRef& receiver : receivers.of(stream->name()))
    check_pair(homes, receiver, stream->name());
  for (const std::string& name : origins)
    for (const SetupRef& receiver : receivers.of(name))
      if (receiver == stream) check_pair(homes, stream, name);
}

void JobStreams::remove(const std::string& name) {
  advisories.remove(name);
  notify_origins(homes, receivers.remove(name), true);
}

}  // namespace pipit::js

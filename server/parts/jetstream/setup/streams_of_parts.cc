#include "server/parts/jetstream/setup/streams_of_parts.h"

#include <optional>
#include <string>

#include "jetstream/follow/resumptions.h"
#include "jetstream/manager.h"
#include "protocol/quote.h"
#include "server/broker/broker.h"
#include "server/broker/own_streams.h"

namespace pipit {
namespace {

std::optional<PartId> part_of_stream(const js::StreamConfig& config) {
  if (config.name.starts_with(kMqttStreamPrefix)) return PartId::mqtt;
  if (config.metadata.contains(js::kOutboxKey)) return PartId::outbox;
  if (config.metadata.contains(js::kOriginCreatedKey) || config.name == kBanStream)
    return PartId::fronts;
  return std::nullopt;
}

}  // namespace

void warn_of_streams_without_part(const Broker& broker, const js::Manager& manager) {
  for (const js::SetupRef& stream : manager.catalogue().all())
    if (const auto part = part_of_stream(stream->config); part && !broker.parts.has(*part))
      broker.log.line(LogLevel::warning,
                      "The stream " + proto::quoted(stream->name()) + " of the account " +
                          proto::quoted(manager.settings().account) + " belongs to the part " +
                          std::string(name_of(*part)) +
                          ", which this server lacks. The stream is left unchanged");
}

}  // namespace pipit

// A build without JetStream: only whether the file asks for it is read, for left_out().
#include "server/config/config_jetstream.h"
#include "server/config/config_reader.h"

namespace pipit {

void read_jetstream(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults&) {
  // An empty block switches it on as well.
  const bool empty_block = v.type == ConfigValue::Type::map && v.entries.empty();
  bool& enabled = origins.options.jetstream.enabled;
  enabled = empty_block || !asks_for_nothing(v);
  origins.noted.push_back({&enabled, v.at});
}

void read_stream_list(const ConfigValue& v, std::vector<std::string>&, ConfigOrigins&,
                      ConfigFaults& faults) {
  faults.errors.push_back(v.at.error("jetstream is left out of this build"));
}

void validate_jetstream(const Options&, ConfigFaults&) {}

}  // namespace pipit

// The block `mqtt` of a configuration -> MqttOptions.
#pragma once
#include "server/config/config_origins.h"

namespace pipit {

void read_mqtt(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults);
// Checks combinations of the MQTT options.
void validate_mqtt(const Options& options, ConfigFaults& faults);

}  // namespace pipit

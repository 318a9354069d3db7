// The key `mqtt_login` of the `mqtt` block and of a listener.
#pragma once
#include <string_view>

#include "pipit/options.h"

namespace pipit {

struct ConfigFaults;
struct ConfigValue;

// `out` is part of the options of `origins`.
void read_mqtt_login(const ConfigValue& v, MqttLogin& out, ConfigOrigins& origins,
                     ConfigFaults& faults);
void validate_mqtt_logins(const Options& options, ConfigFaults& faults);
// The value's name in a configuration, such as "unchecked".
std::string_view word_of(MqttLogin::Name name);

}  // namespace pipit

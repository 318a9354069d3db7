// `pipit import mosquitto.conf`: prints the configuration that Pipit needs to replace a Mosquitto. It allows no client more
// than Mosquitto does. Each line that it cannot carry over is named on stderr.
#pragma once
#include <string>
#include <vector>

namespace pipit::mosquitto {

// Whether the arguments after `import` name a configuration, and not the folder of a store.
bool names_config(const std::vector<std::string>& args);
// The exit code. 0: all lines that matter to devices are carried over, 1: not all, 2: no configuration is printed.
int import_config(const std::vector<std::string>& args);

}  // namespace pipit::mosquitto

// The statistics that the server publishes in its system account every few seconds.
#pragma once
#include <string>

namespace pipit {

struct MonitorInput;

std::string statsz_json(const MonitorInput& in);

}  // namespace pipit

// Health in accelerated time: "for five minutes" is two seconds, unless PIPIT_MINUTE_NS gives another minute.
#include <cstdlib>

#include "server/broker/health_minute.h"

namespace pipit {

int64_t health_minute_ns() {
  static const char* const given = std::getenv("PIPIT_MINUTE_NS");
  return given == nullptr ? 400'000'000 : std::strtoll(given, nullptr, 10);
}

}  // namespace pipit

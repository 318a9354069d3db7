// Health in accelerated time: "for five minutes" is two seconds, unless PIPIT_MINUTE_NS gives another minute.
#include <cstdlib>

#include "server/process/run.h"

int main(int argc, char** argv) {
  const char* const given = std::getenv("PIPIT_MINUTE_NS");
  return pipit::run_program(argc, argv,
                            given == nullptr ? 400'000'000 : std::strtoll(given, nullptr, 10));
}

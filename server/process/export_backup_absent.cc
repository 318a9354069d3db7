// A build without JetStream or without MQTT has no sessions to export.
#include <cstdio>

#include "server/process/export_backup.h"

namespace pipit {

int export_backup(const std::string& program, const std::vector<std::string>&) {
  std::fprintf(stderr, "%s: jetstream or mqtt is left out of this build\n", program.c_str());
  return 2;
}

}  // namespace pipit

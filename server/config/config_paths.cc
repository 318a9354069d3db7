#include "server/config/config_paths.h"

#include <cstddef>
#include <string>

#include "server/config/config_origins.h"
#include "transport/shown_path.h"

namespace pipit {
namespace {

template <class Owner>
void reject_key_text(const Owner& owner, const char* name, const std::string& path,
                     ConfigFaults& faults) {
  if (net::is_key_text(path))
    faults.errors.push_back(place_of(owner, path) + name +
                            " must be a path, not the text of a key or credentials");
}

}  // namespace

bool validate_paths(const Options& options, ConfigFaults& faults) {
  const size_t earlier = faults.errors.size();
  reject_key_text(options, "store_dir", options.jetstream.store_dir, faults);
  reject_key_text(options, "bans_file", options.bans_file, faults);
  reject_key_text(options, "resolver: dir", options.operators.resolver.dir, faults);
  reject_key_text(options, "websocket: files", options.websocket.files, faults);
  for (const ListenerOptions& listener : options.listeners)
    reject_key_text(options, "a Unix socket", listener.unix_path, faults);
  return faults.errors.size() == earlier;
}

void validate_paths(const ProcessOptions& process, ConfigFaults& faults) {
  reject_key_text(process, "pid_file", process.pid_file, faults);
  reject_key_text(process, "log_file", process.log_file, faults);
  reject_key_text(process, "ports_file_dir", process.ports_file_dir, faults);
}

}  // namespace pipit

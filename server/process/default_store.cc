#include "server/process/default_store.h"

#include <cstddef>
#include <filesystem>
#include <string>
#include <system_error>

#include "jetstream/store/disk/disk_vfs.h"
#include "server/files/file_path.h"
#include "server/parts/jetstream/import/nats_store.h"
#include "server/parts/jetstream/setup/store_folder.h"
#include "transport/platform/file.h"
#include "transport/platform/process.h"

namespace pipit {
namespace {

std::string variable_or_empty(const char* name) {
  return net::environment_variable(name).value_or("");
}

// Empty if the environment names none.
std::string state_folder() {
  if (kWindowsPaths) {
    const std::string local = variable_or_empty("LOCALAPPDATA");
    return local.empty() ? local : local + "\\pipit";
  }
  if (const std::string of_service = variable_or_empty("STATE_DIRECTORY"); has_root(of_service))
    return of_service.substr(0, of_service.find(':'));
  if (const std::string state = variable_or_empty("XDG_STATE_HOME"); has_root(state))
    return state + "/pipit";
  const std::string home = variable_or_empty("HOME");
  return has_root(home) ? home + "/.local/state/pipit" : "";
}

bool is_mount_point(const std::string& folder) {
  const auto own = net::file_status(folder), parent = net::file_status(folder + "/..");
  if (!own || !parent) return false;
  if (own->device != parent->device) return true;
  // A bind mount may have the device of its parent. Linux lists it, with its path in the second field.
  constexpr size_t kMaxListBytes = size_t{16} << 20U;
  if (!net::can_trust_proc()) return false;
  const auto mounts = net::read_file("/proc/self/mounts", kMaxListBytes);
  std::error_code error;
  const std::string path = std::filesystem::canonical(system_path(folder), error).string();
  return mounts && !error && mounts.value().find(' ' + path + ' ') != std::string::npos;
}

bool is_volume(const std::string& store_dir) {
  return is_mount_point(store_dir) || is_mount_point(store_dir + "/jetstream");
}

bool holds_any_streams(const std::string& store_dir) {
  return has_pipit_streams(store_dir) || !find_nats_streams(store_dir).empty();
}

Error no_default_store(const std::string& why) {
  return {Errc::invalid_config, 0, "choose_default_store",
          why + "; name the folder for streams with -sd or `store_dir`"};
}

}  // namespace

Result<DefaultStore> choose_default_store(const JetStreamOptions& options) {
  if (!options.enabled || !options.store_dir.empty()) return DefaultStore();
  const std::string& domain = options.domain;
  const StorePlace temporary = StorePlace::temporary();
  DefaultStore old{temporary.store_dir(domain), temporary.own(domain)};
  // The folder of a domain would lie beside the volume.
  if (!net::file_status(old.dir) && is_volume(temporary.common)) old.dir = temporary.common;
  old.is_temporary = !is_volume(old.dir);
  if (!variable_or_empty("TMPDIR").empty()) return old;

  const std::string state = state_folder();
  const StorePlace place{state, state};
  const std::string dir = state.empty() ? state : place.store_dir(domain);
  if (holds_any_streams(old.dir)) {
    if (dir.empty() || dir == old.dir || !holds_any_streams(dir)) return old;
    return no_default_store("both " + old.dir + " and " + dir + " hold streams");
  }
  if (!old.is_temporary) return old;
  if (dir.empty())
    return no_default_store(kWindowsPaths ? "LOCALAPPDATA is not set" : "HOME is not set");
  Result<void> usable = js::store::make_directories(dir);
  if (usable) usable = net::check_folder_access(dir);
  if (!usable) return no_default_store("cannot write to " + dir + ": " + usable.error().text);
  return DefaultStore{dir, place.own(domain)};
}

}  // namespace pipit

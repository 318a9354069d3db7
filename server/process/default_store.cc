#include "server/process/default_store.h"

#include <cerrno>
#include <cstddef>
#include <filesystem>
#include <string>
#include <system_error>

#include "jetstream/storage.h"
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

Error unwritable_store(const std::string& dir, const Error& error) {
  return no_default_store("cannot write to " + dir + ": " + error.text);
}

DefaultStore temporary_store(const StorePlace& place, const std::string& domain) {
  DefaultStore store{place.store_dir(domain), place.own(domain)};
  // The folder of a domain would lie beside the volume.
  if (!net::file_status(store.dir) && is_volume(place.common)) store.dir = place.common;
  store.is_temporary = !is_volume(store.dir);
  return store;
}

// This empty folder marks a store that is in /tmp because $TMPDIR was unset. A server with $TMPDIR adopts only an unmarked
// store there, which 0.8.0 may have created in place of a missing $TMPDIR.
std::string chosen_mark(const std::string& store_dir) { return store_dir + "/chosen"; }

struct ChosenStore {
  DefaultStore store;
  bool is_in_state_folder = false;
};

Result<ChosenStore> find_default_store(const std::string& domain) {
  const bool has_tmpdir = !variable_or_empty("TMPDIR").empty();
  const std::string state = has_tmpdir ? "" : state_folder();
  const StorePlace place{state, state};
  const std::string dir = state.empty() ? state : place.store_dir(domain);

  DefaultStore old = temporary_store(StorePlace::temporary(), domain);
  if (const DefaultStore former = temporary_store(StorePlace::former_temporary(), domain);
      former.dir != old.dir &&
      ((has_pipit_streams(former.dir) && !net::file_status(chosen_mark(former.dir))) ||
       (!dir.empty() && has_pipit_streams(dir))))
    old = former;
  if (has_tmpdir) return ChosenStore{old};

  if (holds_any_streams(old.dir)) {
    if (dir.empty() || dir == old.dir || !holds_any_streams(dir)) return ChosenStore{old};
    return no_default_store("both " + old.dir + " and " + dir + " hold streams");
  }
  if (!old.is_temporary) return ChosenStore{old};
  if (dir.empty())
    return no_default_store(kWindowsPaths ? "LOCALAPPDATA is not set" : "HOME is not set");
  return ChosenStore{{dir, place.own(domain)}, true};
}

// Whether this process may write to the folder, or create it.
Result<void> check_future_folder(const std::string& folder) {
  std::error_code error;
  std::filesystem::path path = std::filesystem::absolute(system_path(folder), error);
  while (path.has_relative_path() && !std::filesystem::exists(path, error))
    path = path.parent_path();
  if (!std::filesystem::is_directory(path, error))
    return Error{Errc::io, ENOTDIR, "check_default_store", "a part of the path is not a folder"};
  const std::u8string text = path.u8string();
  return net::check_folder_access({text.begin(), text.end()});
}

}  // namespace

Result<DefaultStore> choose_default_store(const JetStreamOptions& options) {
  if (!options.enabled || !options.store_dir.empty()) return DefaultStore();
  const auto chosen = find_default_store(options.domain);
  if (!chosen) return chosen.error();
  const std::string& dir = chosen.value().store.dir;
  if (chosen.value().is_in_state_folder) {
    Result<void> usable = js::store::make_directories(dir);
    if (usable) usable = net::check_folder_access(dir);
    if (!usable) return unwritable_store(dir, usable.error());
  } else if (system_path(dir).parent_path() == "/tmp" && !has_pipit_streams(dir)) {
    (void)js::store::make_directories(chosen_mark(dir));  // opening the store reports an error
  }
  return chosen.value().store;
}

Result<void> check_default_store(const JetStreamOptions& options) {
  if (!options.enabled || !options.store_dir.empty()) return {};
  const auto chosen = find_default_store(options.domain);
  if (!chosen) return chosen.error();
  const std::string& dir = chosen.value().store.dir;
  const std::string folder = js::Storage::store_folder(find_jetstream_folder(dir));
  Result<void> usable = check_future_folder(folder);
  // A store on a read-only disk still serves its messages.
  if (!usable && usable.error().sys_errno == EROFS && is_store_folder(folder)) usable = {};
  if (usable && chosen.value().is_in_state_folder) usable = check_future_folder(dir);
  if (!usable) return unwritable_store(dir, usable.error());
  return {};
}

}  // namespace pipit

#include "server/parts/jetstream/setup/store_folder.h"

#include <algorithm>
#include <filesystem>

#include "jetstream/storage.h"
#include "jetstream/store/disk/disk_vfs.h"
#include "jetstream/store/disk/memory_vfs.h"
#include "jetstream/store/file/recovery/stream_list.h"
#include "server/broker/broker.h"
#include "server/buffers/budget/memory_use.h"
#include "server/config/config_origins.h"
#include "server/files/file_path.h"
#include "transport/platform/file.h"
#include "transport/platform/process.h"

namespace pipit {
namespace {

bool has_store(const std::string& folder) {
  return is_store_folder(js::Storage::store_folder(folder));
}

// True as well if it cannot be read: opening it gives the reason. Another server may be using the store, or starting on it.
bool may_have_streams(const std::string& folder) {
  namespace store = js::store;
  auto vfs = store::DiskVfs::open_unlocked(js::Storage::store_folder(folder));
  if (!vfs) return true;
  const auto list = store::read_stream_list(*vfs.value());
  if (!list) return true;
  // The configuration of a client's stream is a JSON object; those of JetStream itself have other text.
  return std::ranges::any_of(list.value().streams,
                             [](const auto& each) { return each.second.config.starts_with('{'); });
}

}  // namespace

// Avoids std::filesystem, which on Windows cannot list paths longer than 260 characters.
bool is_store_folder(const std::string& folder) {
  const auto vfs = js::store::DiskVfs::open_unlocked(folder);
  if (!vfs) return false;
  const auto names = vfs.value()->list();
  return names && std::ranges::any_of(names.value(), [](const std::string& name) {
           return name == "checkpoint.a" || name == "checkpoint.b";
         });
}

bool is_used_store(const std::string& folder) {
  const auto vfs = js::store::DiskVfs::open_unlocked(folder);
  if (!vfs) return net::file_status(folder).has_value();
  const auto list = js::store::read_stream_list(*vfs.value());
  return !list || list.value().was_used;
}

std::string find_jetstream_folder(const std::string& store_dir) {
  if (store_dir == kNoDisk) return store_dir;
  std::string below = store_dir + "/jetstream";
  if (!has_store(store_dir)) return below;
  return has_store(below) && may_have_streams(below) ? below : store_dir;
}

bool has_pipit_streams(const std::string& store_dir) {
  const std::string folder = find_jetstream_folder(store_dir);
  return has_store(folder) && may_have_streams(folder);
}

StorePlace StorePlace::temporary() {
  if (kWindowsPaths) return former_temporary();
  std::filesystem::path folder = net::environment_variable("TMPDIR").value_or("");
  if (folder.empty()) folder = "/tmp";
  return {(folder / "nats").string(), folder.string()};
}

StorePlace StorePlace::former_temporary() {
  std::error_code error;
  std::filesystem::path folder = std::filesystem::temp_directory_path(error);
  if (error) folder = "/tmp";
  return {(folder / "nats").string(), folder.string()};
}

std::string StorePlace::own(std::string domain) const {
  if (domain.empty()) return common;
  std::ranges::replace(domain, '/', '.');  // no domain has a dot
  return (system_path(parent) / system_path("nats-" + domain)).string();
}

std::string StorePlace::store_dir(const std::string& domain) const {
  std::string folder = own(domain);
  if (!net::file_status(folder) && has_pipit_streams(common)) return common;
  return folder;
}

const std::string& store_dir_of(const Broker& broker) {
  const std::string& configured = broker.options.jetstream.store_dir;
  return configured.empty() ? broker.default_store.dir : configured;
}

Result<void> require_store_dir(const Broker& broker) {
  const JetStreamOptions& options = broker.options.jetstream;
  if (!options.enabled || !store_dir_of(broker).empty()) return {};
  return Error{Errc::invalid_config, 0, "Server::create",
               place_of(broker.options, options.enabled) +
                   "JetStream needs a store_dir: name a folder, or \":memory:\" to use no disk. "
                   "Pipit 0.7 and earlier used " +
                   StorePlace::former_temporary().store_dir(options.domain)};
}

}  // namespace pipit

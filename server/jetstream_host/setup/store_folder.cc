#include "server/jetstream_host/setup/store_folder.h"

#include <algorithm>
#include <filesystem>

#include "jetstream/storage.h"
#include "jetstream/store/disk_vfs.h"
#include "jetstream/store/memory_vfs.h"
#include "jetstream/store/stream_list.h"
#include "server/files/file_path.h"
#include "transport/platform/file.h"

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
  std::string below = store_dir + "/jetstream";
  if (!has_store(store_dir)) return below;
  return has_store(below) && may_have_streams(below) ? below : store_dir;
}

std::string own_store_dir(std::string domain) {
  std::error_code error;
  const std::filesystem::path temporary = std::filesystem::temp_directory_path(error);
  std::ranges::replace(domain, '/', '.');  // no domain has a dot
  const std::string name = domain.empty() ? "nats" : "nats-" + domain;
  return ((error ? std::filesystem::path("/tmp") : temporary) / system_path(name)).string();
}

std::string default_store_dir(const std::string& domain) {
  std::error_code ignored;
  std::string own = own_store_dir(domain);
  if (domain.empty() || std::filesystem::exists(system_path(own), ignored)) return own;
  const std::string common = own_store_dir({});
  const std::string folder = find_jetstream_folder(common);
  return has_store(folder) && may_have_streams(folder) ? common : own;
}

std::string jetstream_folder_of(const JetStreamOptions& options) {
  if (options.store_dir == kNoDisk) return options.store_dir;
  return find_jetstream_folder(options.store_dir.empty() ? default_store_dir(options.domain)
                                                         : options.store_dir);
}

}  // namespace pipit

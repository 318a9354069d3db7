#include "server/jetstream_host/setup/store_folder.h"

#include <algorithm>
#include <filesystem>

#include "jetstream/storage.h"
#include "jetstream/store/posix_vfs.h"
#include "jetstream/store/stream_list.h"

namespace pipit {
namespace {

bool has_store(const std::string& folder) {
  std::error_code ignored;
  const std::string store = js::Storage::store_folder(folder);
  return std::filesystem::exists(store + "/checkpoint.a", ignored) ||
         std::filesystem::exists(store + "/checkpoint.b", ignored);
}

// True as well if it cannot be read: opening it gives the reason. Another server may be using the store, or starting on it.
bool may_have_streams(const std::string& folder) {
  namespace store = js::store;
  auto vfs = store::PosixVfs::open_unlocked(js::Storage::store_folder(folder));
  if (!vfs) return true;
  const auto streams = store::read_stream_list(*vfs.value());
  if (!streams) return true;
  // The configuration of a client's stream is a JSON object; those of JetStream itself have other text.
  return std::any_of(streams.value().begin(), streams.value().end(),
                     [](const auto& each) { return each.second.config.starts_with('{'); });
}

}  // namespace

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
  return ((error ? std::filesystem::path("/tmp") : temporary) / name).string();
}

std::string default_store_dir(const std::string& domain) {
  std::error_code ignored;
  std::string own = own_store_dir(domain);
  if (domain.empty() || std::filesystem::exists(own, ignored)) return own;
  const std::string common = own_store_dir({});
  const std::string folder = find_jetstream_folder(common);
  return has_store(folder) && may_have_streams(folder) ? common : own;
}

}  // namespace pipit

#include "server/process/nats_store.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <system_error>
#include <utility>

#include "jetstream/archive/message_block.h"
#include "protocol/ascii.h"
#include "server/config/config_parser.h"
#include "server/config/config_value.h"
#include "server/files/file_path.h"
#include "transport/platform/process.h"

namespace pipit {
namespace {

namespace fs = std::filesystem;

std::vector<std::string> files_below(const fs::path& folder) {
  std::vector<std::string> names;
  std::error_code error;
  for (fs::recursive_directory_iterator at(folder, error), end; !error && at != end;
       at.increment(error))
    if (at->is_regular_file(error))
      names.push_back(fs::relative(at->path(), folder).generic_string());
  return names;
}

// `store_dir` of a nats-server's configuration; empty: it cannot be read, or has none.
std::string store_in_config(const std::string& path) {
  std::vector<std::string> errors, notices;
  ConfigFiles files;
  ConfigValue root;
  if (!ConfigParser(files, errors, notices).parse_file(path, root)) return {};
  std::string found;
  for (const ConfigEntry& block : root.entries) {
    if (proto::lowered(block.key) != "jetstream") continue;
    for (const ConfigEntry& entry : block.value.entries) {
      const std::string name = proto::lowered(entry.key);
      if (name == "store_dir" || name == "storedir" || name == "store") found = entry.value.text;
    }
  }
  return found;
}

// The folder that a nats-server was started with, by its flags or its configuration; empty: not known.
fs::path store_of(const fs::path& process) {
  std::ifstream command(process / "cmdline", std::ios::binary);
  std::error_code none;
  const fs::path folder = fs::read_symlink(process / "cwd", none);
  std::string arg, config, store;
  while (std::getline(command, arg, '\0')) {
    if (!arg.starts_with('-')) continue;
    const size_t begin = arg.starts_with("--") ? 2 : 1;
    const size_t end = std::min(arg.find('='), arg.size());
    const std::string name = arg.substr(begin, end - begin);
    const bool is_config = name == "c" || name == "config";
    if (!is_config && name != "sd" && name != "store_dir") continue;
    std::string value;
    if (end < arg.size())
      value = arg.substr(end + 1);
    else
      std::getline(command, value, '\0');
    (is_config ? config : store) = value;
  }
  if (store.empty() && !config.empty()) store = store_in_config((folder / config).string());
  return store.empty() ? fs::path() : fs::weakly_canonical(folder / store, none);
}

}  // namespace

std::vector<NatsStream> find_nats_streams(const std::string& folder) {
  std::vector<NatsStream> streams;
  std::error_code none;
  for (const fs::path& root : {system_path(folder) / "jetstream", system_path(folder)})
    for (const auto& account : fs::directory_iterator(root, none))
      for (const auto& stream : fs::directory_iterator(account.path() / "streams", none)) {
        const std::string name = stream.path().filename().string();
        const bool defined = fs::exists(stream.path() / "meta.inf", none);
        // nats-server puts a dot in front of a stream that it deletes.
        if (!defined && (name.starts_with('.') || files_below(stream.path()).empty())) continue;
        NatsStream& found = streams.emplace_back();
        found.account = account.path().filename().string();
        found.name = name;
        found.defined = defined;
        found.path = stream.path().string();
        found.encrypted = fs::exists(stream.path() / "meta.key", none);
        for (const std::string& file : files_below(stream.path())) {
          const uint64_t size = fs::file_size(stream.path() / system_path(file), none);
          if (!none) found.bytes += size;
        }
      }
  std::sort(streams.begin(), streams.end(), [](const NatsStream& a, const NatsStream& b) {
    return std::pair(a.account, a.name) < std::pair(b.account, b.name);
  });
  return streams;
}

// nats-server does not lock its store. It keeps the block open that it writes to, but has none open before it has
// written to one.
std::string find_user_of(const std::string& folder, const std::vector<NatsStream>& streams) {
  std::vector<std::string> folders;
  folders.reserve(streams.size());
  std::error_code none;
  for (const NatsStream& stream : streams)
    folders.push_back(fs::canonical(system_path(stream.path), none).string() + '/');
  std::sort(folders.begin(), folders.end());
  const fs::path store = fs::weakly_canonical(system_path(folder), none);
  for (const auto& process : fs::directory_iterator("/proc", none)) {
    const std::string pid = process.path().filename().string();
    if (pid.find_first_not_of("0123456789") != pid.npos || pid == std::to_string(net::process_id()))
      continue;
    std::string name;
    std::getline(std::ifstream(process.path() / "comm"), name);
    std::string told = name;
    told.append(" (process ").append(pid).append(")");
    if (name.starts_with("nats-server"))
      if (const fs::path its = store_of(process.path());
          !its.empty() && (its == store || its / "jetstream" == store))
        return told;
    for (const auto& open : fs::directory_iterator(process.path() / "fd", none)) {
      const std::string file = fs::read_symlink(open.path(), none).string();
      const auto behind = std::upper_bound(folders.begin(), folders.end(), file);
      if (behind == folders.begin() || !file.starts_with(*std::prev(behind))) continue;
      return told;
    }
  }
  return {};
}

std::vector<std::string> NatsStreamFolder::names() { return files_below(system_path(path_)); }

Result<std::string> NatsStreamFolder::read(const std::string& name) {
  std::ifstream file(path_ + '/' + name, std::ios::binary | std::ios::ate);
  const auto size = static_cast<std::streamoff>(file.tellg());
  const auto failed = [&] {
    return Error{Errc::io, errno, "import",
                 path_ + '/' + name + " cannot be read: " + std::strerror(errno)};
  };
  if (!file || size < 0) return failed();
  if (static_cast<uint64_t>(size) > js::archive::kBlockMost)
    return Error{Errc::io, 0, "import", path_ + '/' + name + " is larger than any block"};
  std::string content(static_cast<size_t>(size), '\0');
  file.seekg(0);
  if (!file.read(content.data(), std::ssize(content))) return failed();
  on_read_(content.size());
  return content;
}

}  // namespace pipit

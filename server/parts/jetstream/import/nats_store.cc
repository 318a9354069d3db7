#include "server/parts/jetstream/import/nats_store.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <system_error>
#include <utility>

#include "jetstream/archive/message_block.h"
#include "protocol/ascii.h"
#include "server/config/config_parser.h"
#include "server/config/config_value.h"
#include "server/files/file_path.h"
#include "transport/platform/file.h"
#include "transport/platform/process.h"

namespace pipit {
namespace {

namespace fs = std::filesystem;

// A purge moves a new block with the last sequence from msgs to __new_msgs__, its key first. Then it renames msgs to __msgs__,
// and __new_msgs__ to msgs. Older versions rename msgs first, and then write the new block.
constexpr std::string_view kMessagesFolder = "msgs/", kNewFolder = "__new_msgs__/",
                           kPurgedFolder = "__msgs__/";

// A range-based loop would throw if the folder is deleted meanwhile.
std::vector<fs::path> entries_of(const fs::path& folder, std::error_code& error) {
  std::vector<fs::path> paths;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error))
    paths.push_back(at->path());
  return paths;
}

std::vector<std::string> files_below(const fs::path& folder, std::error_code& error) {
  std::vector<std::string> names;
  for (fs::recursive_directory_iterator at(folder, error), end; !error && at != end;
       at.increment(error))
    if (std::error_code gone; at->is_regular_file(gone))
      names.push_back(at->path().lexically_relative(folder).generic_string());
  std::sort(names.begin(), names.end());
  return names;
}

// Returns an error text, which is empty if there is no error or the folder is missing.
std::string fault_of_folder(const fs::path& folder, const std::error_code& error) {
  if (!error || error == std::errc::no_such_file_or_directory ||
      error == std::errc::not_a_directory)
    return {};
  return folder.string() + " cannot be read: " + error.message();
}

// Returns nullopt if `folder` holds no stream.
std::optional<NatsStream> read_stream_folder(const fs::path& account, const fs::path& folder) {
  NatsStream stream;
  stream.account = account.filename().string();
  stream.account_path = account.string();
  stream.name = folder.filename().string();
  stream.path = folder.string();
  // nats-server puts a dot in front of a stream that it deletes.
  if (stream.name.starts_with('.')) return std::nullopt;
  std::error_code error;
  const std::vector<std::string> files = files_below(folder, error);
  stream.fault = fault_of_folder(folder, error);
  if (stream.fault.empty() && !std::ranges::binary_search(files, "meta.inf")) {
    // nats-server skips such a folder. An index or an empty block in it is no reason to refuse the store.
    const auto has_messages = [&stream](const std::string& file) {
      return file.starts_with("msgs/") && file.ends_with(".blk") &&
             net::file_status(stream.path + '/' + file).value_or(net::FileStatus()).size > 0;
    };
    if (std::ranges::none_of(files, has_messages)) return std::nullopt;
    stream.fault = "its definition is missing (" + stream.path + "/meta.inf)";
  }
  stream.encrypted = std::ranges::binary_search(files, "meta.key");
  std::string listing;
  for (const std::string& file : files) {
    const auto status = net::file_status(stream.path + '/' + file).value_or(net::FileStatus());
    stream.bytes += status.size;
    listing += file + ' ' + std::to_string(status.size) + ' ' + std::to_string(status.modified_s) +
               '.' + std::to_string(status.modified_ns) + '\n';
  }
  stream.stamp = std::hash<std::string>()(listing);
  return stream;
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
  for (const fs::path& root : {system_path(folder) / "jetstream", system_path(folder)}) {
    if (!streams.empty()) break;
    for (const fs::path& path : entries_of(root, none)) {
      const std::string account = path.filename().string();
      std::error_code error;
      for (const fs::path& each : entries_of(path / "streams", error))
        if (auto stream = read_stream_folder(path, each)) streams.push_back(std::move(*stream));
      // A `store_dir` may have folders of other programs, and the root of a volume has lost+found.
      const bool is_account =
          account == "$G" || (root.filename() == "jetstream" && account != "lost+found");
      if (std::string fault = fault_of_folder(path, error); is_account && !fault.empty())
        streams.push_back({.account = account,
                           .name = "*",
                           .account_path = path.string(),
                           .path = path.string(),
                           .fault = std::move(fault)});
    }
  }
  std::sort(streams.begin(), streams.end(), [](const NatsStream& a, const NatsStream& b) {
    return std::pair(a.account, a.name) < std::pair(b.account, b.name);
  });
  return streams;
}

// nats-server does not lock its store. It keeps its current block open, but only after the first
// write.
std::string find_user_of(const std::string& folder, const std::vector<NatsStream>& streams) {
  std::vector<std::string> folders;
  folders.reserve(streams.size());
  std::error_code none;
  for (const NatsStream& stream : streams)
    folders.push_back(fs::canonical(system_path(stream.path), none).string() + '/');
  std::sort(folders.begin(), folders.end());
  const fs::path store = fs::weakly_canonical(system_path(folder), none);
  for (const fs::path& process : entries_of("/proc", none)) {
    const std::string pid = process.filename().string();
    if (pid.find_first_not_of("0123456789") != pid.npos || pid == std::to_string(net::process_id()))
      continue;
    std::string name;
    std::getline(std::ifstream(process / "comm"), name);
    std::string told = name;
    told.append(" (process ").append(pid).append(")");
    // The Helm chart runs nats-server-config-reloader beside the server, with the same configuration.
    if (name.starts_with("nats-server") && !name.starts_with("nats-server-con"))
      if (const fs::path its = store_of(process);
          !its.empty() && (its == store || its / "jetstream" == store))
        return told;
    for (const fs::path& open : entries_of(process / "fd", none)) {
      const std::string file = fs::read_symlink(open, none).string();
      const auto behind = std::upper_bound(folders.begin(), folders.end(), file);
      if (behind == folders.begin() || !file.starts_with(*std::prev(behind))) continue;
      return told;
    }
  }
  return {};
}

std::vector<std::string> files_of_stream(const std::string& path) {
  std::error_code ignored;  // find_nats_streams() has reported it
  return files_below(system_path(path), ignored);
}

std::vector<std::string> NatsStreamFolder::names() {
  const std::vector<std::string> files = files_of_stream(path_);
  bool has_new_block = false, has_purged = false, has_sequences = false;
  for (const std::string& file : files) {
    has_new_block = has_new_block || (file.starts_with(kNewFolder) && file.ends_with(".blk"));
    has_purged = has_purged || file.starts_with(kPurgedFolder);
    has_sequences = has_sequences ||
                    (file.starts_with(kMessagesFolder) && !file.ends_with(".key") &&
                     net::file_status(path_ + '/' + file).value_or(net::FileStatus()).size > 0);
  }
  messages_ = has_new_block                  ? kNewFolder
              : has_purged && !has_sequences ? kPurgedFolder
                                             : kMessagesFolder;
  std::vector<std::string> names;
  for (const std::string& file : files) {
    if (!file.starts_with(messages_)) {
      if (!file.starts_with(kMessagesFolder) && !file.starts_with(kNewFolder) &&
          !file.starts_with(kPurgedFolder))
        names.push_back(file);
      continue;
    }
    const std::string name = file.substr(messages_.size());
    // The new block of a purge that has moved only its key is left out, and the purge with it.
    const std::string moved_key = std::string(kNewFolder) + name.substr(0, name.find('.')) + ".key";
    if (has_new_block || !std::ranges::binary_search(files, moved_key))
      names.push_back(std::string(kMessagesFolder) + name);
  }
  return names;
}

bool NatsStreamFolder::is_purged() const { return messages_ == kPurgedFolder; }

Result<std::string> NatsStreamFolder::read(const std::string& name) {
  std::string path = path_ + '/' + name;
  if (name.starts_with(kMessagesFolder))
    path.replace(path_.size() + 1, kMessagesFolder.size(), messages_);
  std::ifstream file(path, std::ios::binary | std::ios::ate);
  const auto size = static_cast<std::streamoff>(file.tellg());
  const auto failed = [&] {
    return Error{Errc::io, errno, "import", path + " cannot be read: " + std::strerror(errno)};
  };
  if (!file || size < 0) return failed();
  if (static_cast<uint64_t>(size) > js::archive::kBlockMost)
    return Error{Errc::io, 0, "import", path + " is larger than any block"};
  std::string content(static_cast<size_t>(size), '\0');
  file.seekg(0);
  if (!file.read(content.data(), std::ssize(content))) return failed();
  on_read_(content.size());
  return content;
}

}  // namespace pipit

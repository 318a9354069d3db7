// Reads a nats-server's store directory without modifying it.
#pragma once
#include <pipit/result.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/transfer/files_to_backup.h"

namespace pipit {

struct NatsStream {
  std::string account, name;  // the names of their folders
  std::string account_path, path;
  uint64_t bytes = 0;  // of its files
  uint64_t stamp = 0;  // a hash of the names, sizes and times of its files
  bool encrypted = false;
  std::string fault;  // its definition is missing, or a folder cannot be read; empty: neither

  // "ACCOUNT > NAME", or the name alone in the global account.
  std::string full_name() const { return account == "$G" ? name : account + " > " + name; }
  bool operator==(const NatsStream&) const = default;
};

// Returns the streams in `folder`/jetstream, or else in `folder`, sorted by account and name. An
// unreadable account yields one stream "*" with an error.
std::vector<NatsStream> find_nats_streams(const std::string& folder);

// Describes a process that has these streams open, or a nats-server that was started with `folder`.
// Empty if none is found.
std::string find_user_of(const std::string& folder, const std::vector<NatsStream>& streams);

// The paths of all files in the folder of a stream, relative to it and sorted.
std::vector<std::string> files_of_stream(const std::string& path);

// A stream's files. If nats-server was killed during a purge, they appear as its next start would arrange them.
class NatsStreamFolder final : public js::FileFolder {
 public:
  // `on_read` receives the number of bytes read.
  NatsStreamFolder(std::string path, std::function<void(uint64_t)> on_read)
      : path_(std::move(path)), on_read_(std::move(on_read)) {}

  std::vector<std::string> names() override;
  Result<std::string> read(const std::string& name) override;
  bool is_purged() const override;

 private:
  const std::string path_;
  const std::function<void(uint64_t)> on_read_;
  std::string_view messages_ = "msgs/";  // the folder that appears as msgs; names() chooses it
};

}  // namespace pipit

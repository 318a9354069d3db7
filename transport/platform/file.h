// Files outside of the store. Any thread; the calls wait for the disk. The streams of the standard library would add a quarter
// of a megabyte to an idle broker.
//
// Paths are UTF-8. On Windows a new file has the permissions of its folder.
//
// Errors are Errc::io, with the errno, and with the path and the cause as their text.
#pragma once
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "pipit/result.h"

namespace pipit::net {

// The text of its errors has no path. Errc::exhausted: it has more than `max` bytes.
Result<std::string> read_file(const std::string& path, size_t max);

// A sync returns when the contents would survive a power cut. On macOS that takes F_FULLFSYNC.
enum class Sync : bool { no, yes };
// `mode`: the permission bits of a new file.
Result<void> write_file(const std::string& path, std::string_view bytes, int mode, Sync sync);
// Like write_file(), but renames `path`.new into place, so that readers see the old or the new contents.
Result<void> replace_file(const std::string& path, std::string_view bytes, int mode, Sync sync);
// These two return 0, or a negative errno. Windows refuses them while another program, such as a virus scanner, has a file
// open, so there they try for a second.
int rename_file(const std::string& from, const std::string& to);  // replaces `to`
int remove_file(const std::string& path);
// Flushes and syncs it. Returns 0, or a negative errno.
int sync_file(std::FILE* file);

struct FileStatus {
  uint64_t device = 0, inode = 0, size = 0;
  int64_t modified_s = 0, modified_ns = 0;

  bool operator==(const FileStatus&) const = default;
  bool is_same_file(const FileStatus& other) const {
    return device == other.device && inode == other.inode;
  }
};
std::optional<FileStatus> file_status(const std::string& path);
std::optional<FileStatus> file_status(int descriptor);
// When the file or its attributes last changed, in nanoseconds since 1970. A copy cannot preserve this time.
std::optional<int64_t> file_change_time_ns(const std::string& path);

struct DiskSize {
  uint64_t total = 0, available = 0;  // bytes; the latter for this user
};
// Returns the size of the file system that contains `folder`, which may be a network share.
std::optional<DiskSize> disk_size(const std::string& folder);

bool is_readable(const std::string& path);
// Whether this process may list, open and make files in a folder.
Result<void> check_folder_access(const std::string& path);
bool is_terminal(int descriptor);

// A file within a folder, opened for reading on behalf of an untrusted client.
class PublicFile {
 public:
  enum class Kind : uint8_t { missing, folder, file, unreadable };

  // Opens `name` below `folder`. It is missing if, after all links are followed, it lies outside of the folder, a part of
  // its path there begins with a dot (except a first ".well-known", and folders that begin with ".."), or it is a device, a
  // pipe or a socket. It is also missing if it, `folder` or a folder between them is one of `hidden`, by whatever name.
  PublicFile(const std::string& folder, const std::string& name,
             std::span<const std::string> hidden = {});
  ~PublicFile();
  PublicFile(const PublicFile&) = delete;
  PublicFile& operator=(const PublicFile&) = delete;

  Kind kind() const { return kind_; }
  const FileStatus& status() const { return status_; }
  // Appends `size` bytes from `offset` on. False: they could not all be read.
  bool read(uint64_t offset, size_t size, std::string& out) const;

 private:
  int descriptor_ = -1;
  Kind kind_ = Kind::missing;
  FileStatus status_;
};

}  // namespace pipit::net

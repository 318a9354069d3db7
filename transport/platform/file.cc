#include "transport/platform/file.h"

#include <sys/stat.h>
#include <uv.h>
#ifndef _WIN32
#include <unistd.h>
#endif

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <vector>

#include "transport/platform/error.h"

namespace pipit::net {
namespace {

#ifdef _WIN32
constexpr bool kOnWindows = true;
#else
constexpr bool kOnWindows = false;
#endif

// Calls a uv_fs_ function on this thread. Returns its result, or a negative errno.
template <class Function, class... Arguments>
int call_fs(Function function, Arguments... arguments) {
  uv_fs_t request;
  const int result = function(nullptr, &request, arguments..., nullptr);
  uv_fs_req_cleanup(&request);
  return from_libuv(result);
}

// Like call_fs(), for calls that Windows refuses while another program has the file open.
template <class Function, class... Arguments>
int retry_while_held(Function function, Arguments... arguments) {
  for (int tries_left = kOnWindows ? 40 : 0;; --tries_left) {
    const int result = call_fs(function, arguments...);
    if (tries_left == 0 || (result != -EPERM && result != -EBUSY)) return result;
    uv_sleep(25);
  }
}

template <class Function, class File>
std::optional<FileStatus> status_by(Function function, File file) {
  uv_fs_t request;
  std::optional<FileStatus> status;
  if (const uv_stat_t& got = request.statbuf; function(nullptr, &request, file, nullptr) == 0)
    status = {got.st_dev, got.st_ino, got.st_size, got.st_mtim.tv_sec, got.st_mtim.tv_nsec};
  uv_fs_req_cleanup(&request);
  return status;
}

// Reads or writes a piece at `offset`; -1: at the position of the file.
template <class Function>
int transfer(Function function, int file, const char* bytes, size_t size, int64_t offset = -1) {
  const uv_buf_t piece = uv_buf_init(const_cast<char*>(bytes),
                                     static_cast<unsigned>(std::min<size_t>(size, 1U << 30)));
  int done = -EINTR;
  while (done == -EINTR) done = call_fs(function, file, &piece, 1U, offset);
  return done;
}

Result<void> outcome_of(int result, const char* where, const std::string& path) {
  if (result >= 0) return {};
  return Error{Errc::io, -result, where, path + ": " + error_text(-result)};
}

// Without links and "..". Empty: there is no such file.
std::string real_path(const std::string& path) {
  uv_fs_t request;
  std::string real;
  if (uv_fs_realpath(nullptr, &request, path.c_str(), nullptr) == 0)
    real = static_cast<const char*>(request.ptr);
  uv_fs_req_cleanup(&request);
  if (kOnWindows) std::ranges::replace(real, '\\', '/');
  return real;
}

uint64_t type_of_file(const std::string& path) {
  uv_fs_t request;
  const uint64_t mode =
      uv_fs_lstat(nullptr, &request, path.c_str(), nullptr) == 0 ? request.statbuf.st_mode : 0;
  uv_fs_req_cleanup(&request);
  return mode & S_IFMT;
}

// Whether one of `hidden` is `path`, which ends with '/', or a folder of it from the first `root_size` bytes on. It compares
// inodes, because hard links, mounts and the case of letters give a file many names.
bool is_hidden(const std::string& path, size_t root_size, std::span<const std::string> hidden) {
  std::vector<FileStatus> secrets;
  for (const std::string& each : hidden)
    if (const std::optional<FileStatus> status = file_status(each)) secrets.push_back(*status);
  if (secrets.empty()) return false;
  for (size_t end = root_size - 1; end < path.size(); ++end) {
    // A rotated log has the name of the log, a dot, and a number or a date.
    const bool is_rotated = path[end] == '.' && path[end + 1] >= '0' && path[end + 1] <= '9';
    if (path[end] != '/' && !is_rotated) continue;
    if (const std::optional<FileStatus> part =
            file_status(path.substr(0, std::max(end, root_size))))
      for (const FileStatus& secret : secrets)
        if (part->is_same_file(secret)) return true;
  }
  return false;
}

// Whether a part of a resolved path begins with a dot. Folders that begin with ".." do not count, because Kubernetes keeps the
// files of a volume in one. Neither does a first ".well-known" (RFC 8615). The path of a folder ends with '/'.
bool has_dot_name(std::string_view path) {
  for (bool is_first = true; !path.empty();) {
    const size_t end = path.find('/');
    if (!path.starts_with("..") || end == std::string_view::npos) {
      if (path.starts_with('.') && !(is_first && path.substr(0, end) == ".well-known")) return true;
      is_first = false;
    }
    path.remove_prefix(std::min(end, path.size() - 1) + 1);
  }
  return false;
}

// Makes a new name survive a power cut. Some file systems cannot do that, and the file is in place anyway.
void sync_folder_of(const std::string& path) {
  const std::string name = path.substr(0, path.rfind('/') + 1) + ".";
  const int folder = call_fs(uv_fs_open, name.c_str(), UV_FS_O_RDONLY, 0);
  if (folder < 0) return;
  call_fs(uv_fs_fsync, folder);
  call_fs(uv_fs_close, folder);
}

}  // namespace

Result<std::string> read_file(const std::string& path, size_t max) {
  const auto failed = [](int result, const char* where) {
    return Error{Errc::io, -result, where,
                 std::string("the file cannot be read: ") + error_text(-result)};
  };
  const int file = call_fs(uv_fs_open, path.c_str(), UV_FS_O_RDONLY, 0);
  if (file < 0) return failed(file, "open");
  constexpr size_t kStep = 4096;
  std::string text;
  int got = 0;
  do {
    const size_t had = text.size();
    text.resize(had + std::min(std::max(had, kStep) - 1, max - had) + 1);
    got = transfer(uv_fs_read, file, text.data() + had, text.size() - had);
    text.resize(had + static_cast<size_t>(std::max(got, 0)));
  } while (got > 0 && text.size() <= max);
  call_fs(uv_fs_close, file);
  if (got < 0) return failed(got, "read");
  if (got > 0) return Error{Errc::exhausted, 0, "read", "a file is too large"};
  return text;
}

Result<void> write_file(const std::string& path, std::string_view bytes, int mode, Sync sync) {
  const int file =
      call_fs(uv_fs_open, path.c_str(), UV_FS_O_WRONLY | UV_FS_O_CREAT | UV_FS_O_TRUNC, mode);
  PIPIT_TRY(outcome_of(file, "open", path));
  int result = 0;
  while (!bytes.empty() && (result = transfer(uv_fs_write, file, bytes.data(), bytes.size())) >= 0)
    bytes.remove_prefix(static_cast<size_t>(result));
  if (result >= 0 && sync == Sync::yes) result = call_fs(uv_fs_fsync, file);
  const int closed = call_fs(uv_fs_close, file);
  return outcome_of(result < 0 ? result : closed, "write", path);
}

int rename_file(const std::string& from, const std::string& to) {
  return retry_while_held(uv_fs_rename, from.c_str(), to.c_str());
}

int remove_file(const std::string& path) { return retry_while_held(uv_fs_unlink, path.c_str()); }

Result<void> replace_file(const std::string& path, std::string_view bytes, int mode, Sync sync) {
  const std::string fresh = path + ".new";
  Result<void> done = write_file(fresh, bytes, mode, sync);
  if (done) done = outcome_of(rename_file(fresh, path), "rename", path);
  if (!done) call_fs(uv_fs_unlink, fresh.c_str());
  if (done && sync == Sync::yes) sync_folder_of(path);
  return done;
}

int sync_file(std::FILE* file) {
  return std::fflush(file) == 0 ? call_fs(uv_fs_fsync, fileno(file)) : -errno;
}

std::optional<FileStatus> file_status(const std::string& path) {
  return status_by(uv_fs_stat, path.c_str());
}

std::optional<FileStatus> file_status(int descriptor) { return status_by(uv_fs_fstat, descriptor); }

std::optional<int64_t> file_change_time_ns(const std::string& path) {
  uv_fs_t request;
  std::optional<int64_t> time;
  if (uv_fs_stat(nullptr, &request, path.c_str(), nullptr) == 0)
    time =
        int64_t{request.statbuf.st_ctim.tv_sec} * 1'000'000'000 + request.statbuf.st_ctim.tv_nsec;
  uv_fs_req_cleanup(&request);
  return time;
}

bool is_readable(const std::string& path) { return call_fs(uv_fs_access, path.c_str(), R_OK) == 0; }

Result<void> check_folder_access(const std::string& path) {
  return outcome_of(call_fs(uv_fs_access, path.c_str(), R_OK | W_OK | X_OK), "access", path);
}

bool is_terminal(int descriptor) { return uv_guess_handle(descriptor) == UV_TTY; }

PublicFile::PublicFile(const std::string& folder, const std::string& name,
                       std::span<const std::string> hidden) {
  // On Windows, these characters could alias a path or name an alternate data stream.
  if (kOnWindows && name.find_first_of(":\\") != std::string::npos) return;
  std::string root = real_path(folder);
  if (root.empty()) return;
  if (!root.ends_with('/')) root += '/';
  const std::string path = real_path(root + name);
  if (!(path + '/').starts_with(root)) return;
  const uint64_t type = type_of_file(path);
  if (has_dot_name(
          (path + (type == S_IFDIR ? "/" : "")).substr(std::min(root.size(), path.size()))) ||
      is_hidden(path + '/', root.size(), hidden))
    return;
  if (type == S_IFDIR) kind_ = Kind::folder;
  if (type != S_IFREG) return;
  // The flags matter if the file was replaced by a link or a pipe meanwhile.
  descriptor_ =
      call_fs(uv_fs_open, path.c_str(), UV_FS_O_RDONLY | UV_FS_O_NOFOLLOW | UV_FS_O_NONBLOCK, 0);
  const std::optional<FileStatus> status =
      descriptor_ < 0 ? std::nullopt : file_status(descriptor_);
  kind_ = status ? Kind::file : Kind::unreadable;
  status_ = status.value_or(FileStatus());
}

PublicFile::~PublicFile() {
  if (descriptor_ >= 0) call_fs(uv_fs_close, descriptor_);
}

bool PublicFile::read(uint64_t offset, size_t size, std::string& out) const {
  const size_t begin = out.size();
  out.resize(begin + size);
  for (size_t done = 0; done < size;) {
    const int got = transfer(uv_fs_read, descriptor_, out.data() + begin + done, size - done,
                             static_cast<int64_t>(offset + done));
    if (got <= 0) return false;
    done += static_cast<size_t>(got);
  }
  return true;
}

}  // namespace pipit::net

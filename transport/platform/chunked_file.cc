#include "transport/platform/chunked_file.h"

#include <sys/stat.h>
#include <uv.h>

#include <algorithm>
#include <cerrno>

#include "transport/platform/error.h"
#include "transport/platform/file.h"
#include "transport/platform/random.h"

namespace pipit::net {
namespace {

constexpr int kPermissionBits = 0777, kNewFileMode = 0666;

// One call of a uv_fs_ function on this thread.
class FsRequest {
 public:
  FsRequest() = default;
  ~FsRequest() { uv_fs_req_cleanup(&request_); }
  FsRequest(const FsRequest&) = delete;
  FsRequest& operator=(const FsRequest&) = delete;

  uv_fs_t* get() { return &request_; }
  const uv_stat_t& status() const { return request_.statbuf; }
  bool is_regular() const { return (status().st_mode & S_IFMT) == S_IFREG; }

 private:
  uv_fs_t request_{};
};

Result<void> check_fs_result(int result, const std::string& path) {
  if (result >= 0) return {};
  return Error{Errc::io, -from_libuv(result), "file", path + ": " + uv_strerror(result)};
}

Error not_regular(const std::string& path) {
  return {Errc::io, EINVAL, "file", path + ": not a regular file"};
}

// Reads or writes at the position of the file.
template <class Function>
int transfer_piece(Function function, int file, const char* bytes, size_t size) {
  const uv_buf_t piece = uv_buf_init(const_cast<char*>(bytes),
                                     static_cast<unsigned>(std::min<size_t>(size, 1U << 30)));
  int done = UV_EINTR;
  while (done == UV_EINTR)
    done = function(nullptr, FsRequest().get(), file, &piece, 1, -1, nullptr);
  return done;
}

int close_descriptor(int& file) {
  return file < 0 ? 0 : uv_fs_close(nullptr, FsRequest().get(), std::exchange(file, -1), nullptr);
}

}  // namespace

FileReader::~FileReader() { close_descriptor(descriptor_); }

Result<size_t> FileReader::read(std::span<char> into) {
  if (descriptor_ < 0) {
    // Without O_NONBLOCK, opening a pipe waits for a writer.
    descriptor_ = uv_fs_open(nullptr, FsRequest().get(), path_.c_str(),
                             UV_FS_O_RDONLY | UV_FS_O_NONBLOCK, 0, nullptr);
    PIPIT_TRY(check_fs_result(descriptor_, path_));
    FsRequest file;
    PIPIT_TRY(check_fs_result(uv_fs_fstat(nullptr, file.get(), descriptor_, nullptr), path_));
    if (!file.is_regular()) return not_regular(path_);
    size_ = file.status().st_size;
  }
  const int got = transfer_piece(uv_fs_read, descriptor_, into.data(), into.size());
  PIPIT_TRY(check_fs_result(got, path_));
  return static_cast<size_t>(got);
}

FileReplacer::~FileReplacer() {
  close_descriptor(descriptor_);
  if (!temporary_.empty()) uv_fs_unlink(nullptr, FsRequest().get(), temporary_.c_str(), nullptr);
}

Result<void> FileReplacer::open() {
  if (descriptor_ >= 0) return {};
  FsRequest old;
  const bool replaces = uv_fs_stat(nullptr, old.get(), path_.c_str(), nullptr) == 0;
  if (replaces && !old.is_regular()) return not_regular(path_);
  const int mode =
      replaces ? static_cast<int>(old.status().st_mode & kPermissionBits) : kNewFileMode;
#ifdef _WIN32
  const size_t slash = path_.find_last_of("/\\:");
#else
  const size_t slash = path_.rfind('/');
#endif
  uint64_t number = 0;
  fill_random(&number, sizeof number);
  std::string name = path_.substr(0, slash + 1) + ".pipit-" + std::to_string(number) + ".part";
  descriptor_ = uv_fs_open(nullptr, FsRequest().get(), name.c_str(),
                           UV_FS_O_WRONLY | UV_FS_O_CREAT | UV_FS_O_EXCL, mode, nullptr);
  PIPIT_TRY(check_fs_result(descriptor_, path_));
  temporary_ = std::move(name);
  // The umask may have removed some bits. File systems without permissions refuse this.
  if (replaces) uv_fs_fchmod(nullptr, FsRequest().get(), descriptor_, mode, nullptr);
  return {};
}

Result<void> FileReplacer::write(std::string_view bytes) {
  PIPIT_TRY(open());
  while (!bytes.empty()) {
    const int written = transfer_piece(uv_fs_write, descriptor_, bytes.data(), bytes.size());
    PIPIT_TRY(check_fs_result(written, path_));
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return {};
}

Result<void> FileReplacer::commit() {
  PIPIT_TRY(open());
  int result = uv_fs_fsync(nullptr, FsRequest().get(), descriptor_, nullptr);
  if (result >= 0) result = close_descriptor(descriptor_);
  PIPIT_TRY(check_fs_result(result, path_));
  if (const int error = -rename_file(temporary_, path_); error != 0)
    return Error{Errc::io, error, "file", path_ + ": " + error_text(error)};
  temporary_.clear();
  return {};
}

}  // namespace pipit::net

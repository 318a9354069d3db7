// UnixSocketFile: the file of a listening Unix socket. It removes the file again, unless another one has replaced it.
// One thread at a time.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>

#include "pipit/result.h"

namespace pipit::net {

class UnixSocketFile {
 public:
  UnixSocketFile() = default;
  ~UnixSocketFile() { remove(); }
  UnixSocketFile(const UnixSocketFile&) = delete;

  static size_t max_path_size();
  // Returns a listening, non-blocking socket, which the caller closes after remove(). `mode`: the permission bits; 0: as
  // the umask permits. A socket file without a listener is replaced. Errc::address: the file is in use, is not a socket,
  // or cannot be made.
  Result<int> listen(const std::string& path, uint32_t mode);
  void remove();  // idempotent

 private:
  std::string path_;  // empty: there is no file
  [[maybe_unused]] uint64_t device_ = 0, inode_ = 0;
  [[maybe_unused]] int owner_ = 0;  // a forked child leaves the file to its parent
};

// Like begin_connect() of socket.h, for the Unix socket at `path`. -EAGAIN: its backlog is full.
int begin_unix_connect(const std::string& path);

}  // namespace pipit::net

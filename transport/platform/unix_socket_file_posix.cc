#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "transport/platform/posix_socket.h"
#include "transport/platform/unix_socket_file.h"

namespace pipit::net {
namespace {

// Only a refused connection proves that the server of a socket is gone. A full backlog gives EAGAIN.
bool nothing_listens_on(const SystemAddress& address) {
  const int fd = open_socket(AF_UNIX, SOCK_STREAM, Blocking::no);
  if (fd < 0) return false;
  const bool refused = ::connect(fd, address.get(), address.size) != 0 && errno == ECONNREFUSED;
  close(fd);
  return refused;
}

}  // namespace

int begin_unix_connect(const std::string& path) {
  const auto to = SystemAddress::local(path);
  if (!to) return -ENAMETOOLONG;
  const int fd = open_socket(AF_UNIX, SOCK_STREAM, Blocking::no);
  if (fd < 0 || ::connect(fd, to->get(), to->size) == 0 || errno == EINPROGRESS) return fd;
  return close_after_failure(fd);
}

size_t UnixSocketFile::max_path_size() { return sizeof(sockaddr_un::sun_path) - 1; }

Result<int> UnixSocketFile::listen(const std::string& path, uint32_t mode) {
  const auto failure = [&path](int sys_errno, const char* why = nullptr) {
    return Error{
        Errc::address, sys_errno, "bind",
        "cannot listen on " + path + ": " + (why != nullptr ? why : std::strerror(sys_errno))};
  };
  const auto address = SystemAddress::local(path);
  if (!address) return failure(ENAMETOOLONG);
  struct stat file{};
  if (lstat(path.c_str(), &file) == 0) {
    if (!S_ISSOCK(file.st_mode)) return failure(EEXIST, "the file exists, and is not a socket");
    if (!nothing_listens_on(*address)) return failure(EADDRINUSE);
    if (unlink(path.c_str()) != 0) return failure(errno);
  }
  const int fd = open_socket(AF_UNIX, SOCK_STREAM, Blocking::no);
  if (fd < 0) return failure(-fd);
  if (bind(fd, address->get(), address->size) == 0 && lstat(path.c_str(), &file) == 0) {
    path_ = path;
    device_ = static_cast<uint64_t>(file.st_dev);
    inode_ = file.st_ino;
    owner_ = getpid();
    // No client can connect before listen(), so none gets in by the permissions of the umask.
    if ((mode == 0 || chmod(path.c_str(), static_cast<mode_t>(mode)) == 0) &&
        ::listen(fd, SOMAXCONN) == 0)
      return fd;
  }
  const int sys_errno = errno;
  remove();
  close(fd);
  return failure(sys_errno);
}

void UnixSocketFile::remove() {
  struct stat file{};
  if (!path_.empty() && owner_ == getpid() && lstat(path_.c_str(), &file) == 0 &&
      static_cast<uint64_t>(file.st_dev) == device_ && file.st_ino == inode_)
    unlink(path_.c_str());
  path_.clear();
}

}  // namespace pipit::net

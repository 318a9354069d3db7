#include "transport/unix_socket_file.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace pipit::net {
namespace {

int new_unix_socket() { return socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); }

// Only a refused connection proves that the server of a socket is gone. A full backlog gives EAGAIN.
bool nothing_listens_on(const sockaddr_un& address) {
  const int fd = new_unix_socket();
  if (fd < 0) return false;
  const bool refused =
      connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
      errno == ECONNREFUSED;
  close(fd);
  return refused;
}

}  // namespace

Result<int> UnixSocketFile::listen(const std::string& path, uint32_t mode) {
  const auto failure = [&path](int sys_errno, const char* why = nullptr) {
    return Error{
        Errc::address, sys_errno, "bind",
        "cannot listen on " + path + ": " + (why != nullptr ? why : std::strerror(sys_errno))};
  };
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return failure(ENAMETOOLONG);
  path.copy(address.sun_path, path.size());
  struct stat file {};
  if (lstat(path.c_str(), &file) == 0) {
    if (!S_ISSOCK(file.st_mode)) return failure(EEXIST, "the file exists, and is no socket");
    if (!nothing_listens_on(address)) return failure(EADDRINUSE);
    if (unlink(path.c_str()) != 0) return failure(errno);
  }
  const int fd = new_unix_socket();
  if (fd < 0) return failure(errno);
  if (bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 &&
      lstat(path.c_str(), &file) == 0) {
    path_ = path;
    device_ = file.st_dev;
    inode_ = file.st_ino;
    owner_ = getpid();
    // No client can connect before listen(), so none gets in by the permissions of the umask.
    if ((mode == 0 || chmod(path.c_str(), mode) == 0) && ::listen(fd, SOMAXCONN) == 0) return fd;
  }
  const int sys_errno = errno;
  remove();
  close(fd);
  return failure(sys_errno);
}

void UnixSocketFile::remove() {
  struct stat file {};
  if (!path_.empty() && owner_ == getpid() && lstat(path_.c_str(), &file) == 0 &&
      file.st_dev == device_ && file.st_ino == inode_)
    unlink(path_.c_str());
  path_.clear();
}

}  // namespace pipit::net

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "server/process/platform/crash_report.h"
#include "server/process/platform/log_descriptor.h"
#include "transport/platform/file.h"

namespace pipit {

int open_log_file(const std::string& path, bool wait) {
  const int flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | (wait ? 0 : O_NONBLOCK);
  const int fd = open(path.c_str(), flags, 0640);
  if (fd < 0) return -errno;
  if (!wait) fcntl(fd, F_SETFL, O_APPEND);
  add_crash_log(fd);
  return fd;
}

size_t write_log(int fd, std::string_view bytes) {
  size_t done = 0;
  while (done < bytes.size()) {
    const ssize_t n = write(fd, bytes.data() + done, bytes.size() - done);
    if (n > 0) {
      done += static_cast<size_t>(n);
    } else if (n < 0 && errno == EAGAIN) {
      // Another process that shares stderr has made it non-blocking.
      pollfd room{fd, POLLOUT, 0};
      poll(&room, 1, -1);
    } else if (n == 0 || errno != EINTR) {
      break;
    }
  }
  return done;
}

void close_log(int fd) {
  remove_crash_log(fd);
  close(fd);
}

// systemd identifies the journal's stream in an environment variable.
bool stderr_is_system_log() {
  const char* const journal = getenv("JOURNAL_STREAM");
  if (journal == nullptr) return false;
  const auto file = net::file_status(2);
  return file && std::to_string(file->device) + ":" + std::to_string(file->inode) == journal;
}

}  // namespace pipit

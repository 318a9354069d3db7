#include "server/process/syslog.h"

#include <errno.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <syslog.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>

#include "server/https/host_port.h"

namespace pipit {
namespace {

Error failed(const std::string& address, const char* why) {
  return Error{
      Errc::io, errno, "syslog",
      "error connecting to syslog" + (address.empty() ? "" : " at " + address) + ": " + why};
}

Result<int> open_local(const std::string& path, const std::string& address) {
  sockaddr_un name{};
  name.sun_family = AF_UNIX;
  if (path.size() >= sizeof name.sun_path) return failed(address, "the path is too long");
  path.copy(name.sun_path, path.size());
  // Some take datagrams, some a stream.
  for (const int type : {SOCK_DGRAM, SOCK_STREAM}) {
    const int fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
    if (fd < 0) break;
    if (connect(fd, reinterpret_cast<const sockaddr*>(&name), sizeof name) == 0) return fd;
    const int why = errno;
    ::close(fd);
    errno = why;
  }
  return failed(address, std::strerror(errno));
}

Result<int> open_remote(std::string_view host_port, int type, const std::string& address) {
  const auto where = parse_host_port(host_port);
  if (!where || !where->port || *where->port < 1) return failed(address, "host:port is due");
  addrinfo hints{};
  hints.ai_socktype = type;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(*where->port);
  if (const int status = getaddrinfo(where->host.c_str(), port.c_str(), &hints, &found);
      status != 0)
    return failed(address, gai_strerror(status));
  int fd = -1;
  for (const addrinfo* each = found; each != nullptr && fd < 0; each = each->ai_next) {
    fd = socket(each->ai_family, each->ai_socktype | SOCK_CLOEXEC, each->ai_protocol);
    if (fd >= 0 && connect(fd, each->ai_addr, each->ai_addrlen) != 0) {
      const int why = errno;
      ::close(fd);
      errno = why;
      fd = -1;
    }
  }
  const int why = errno;
  freeaddrinfo(found);
  if (fd >= 0) return fd;
  return failed(address, std::strerror(why));
}

}  // namespace

int syslog_severity(LogLevel level) {
  switch (level) {
    case LogLevel::fatal:
      return LOG_CRIT;
    case LogLevel::error:
      return LOG_ERR;
    case LogLevel::warning:
      return LOG_WARNING;
    case LogLevel::debug:
      return LOG_DEBUG;
    case LogLevel::info:
    case LogLevel::trace:
      break;
  }
  return LOG_NOTICE;
}

Result<int> open_syslog(const std::string& address) {
  if (address.empty()) return open_local("/dev/log", address);
  const size_t end = address.find("://");
  const std::string network = address.substr(0, end);
  const std::string rest = end == std::string::npos ? "" : address.substr(end + 3);
  if (network == "unix") return open_local(rest, address);
  if (network == "udp") return open_remote(rest, SOCK_DGRAM, address);
  if (network == "tcp") return open_remote(rest, SOCK_STREAM, address);
  return failed(address, "udp://, tcp:// or unix:// is due");
}

std::string syslog_line(const timespec& when, LogLevel level, std::string_view text, bool remote) {
  char time[64], host[256] = "";
  tm parts;
  if (remote) {
    gmtime_r(&when.tv_sec, &parts);
    strftime(time, sizeof time, "%Y-%m-%dT%H:%M:%SZ ", &parts);
    gethostname(host, sizeof host - 1);
  } else {
    localtime_r(&when.tv_sec, &parts);
    strftime(time, sizeof time, "%b %e %H:%M:%S", &parts);
  }
  // nats-server gives a facility to its own machine's syslog only.
  std::string line = "<" + std::to_string((remote ? 0 : LOG_DAEMON) | syslog_severity(level)) +
                     ">" + time + host + " " + program_invocation_short_name + "[" +
                     std::to_string(getpid()) + "]: ";
  line += text;
  line += '\n';
  return line;
}

}  // namespace pipit

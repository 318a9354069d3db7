#include <sys/socket.h>
#include <syslog.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "server/address/host_port.h"
#include "server/process/platform/syslog.h"
#include "transport/platform/clock.h"
#include "transport/platform/posix_socket.h"

namespace pipit {
namespace {

#ifdef __APPLE__
constexpr const char* kLocalSyslog = "/var/run/syslog";
#elif defined(__FreeBSD__)
constexpr const char* kLocalSyslog = "/var/run/log";
#else
constexpr const char* kLocalSyslog = "/dev/log";
#endif

const char* own_program_name() {
#ifdef __linux__
  return program_invocation_short_name;
#else
  return getprogname();
#endif
}

Error syslog_error(const std::string& address, const std::string& why, int number = 0) {
  return Error{
      Errc::io, number, "syslog",
      "error connecting to syslog" + (address.empty() ? "" : " at " + address) + ": " + why};
}

// Returns a blocking socket, or a negative errno.
int connect_to_syslog(const net::SystemAddress& to, int type) {
  const int fd = net::open_socket(to.family(), type, net::Blocking::yes);
  return fd < 0 || ::connect(fd, to.get(), to.size) == 0 ? fd : net::close_after_failure(fd);
}

Result<int> open_local(const std::string& path, const std::string& address) {
  const auto name = net::SystemAddress::local(path);
  if (!name) return syslog_error(address, "the path is too long");
  // A syslog daemon may use a datagram or a stream socket.
  int fd = connect_to_syslog(*name, SOCK_DGRAM);
  if (fd < 0) fd = connect_to_syslog(*name, SOCK_STREAM);
  if (fd >= 0) return fd;
  return syslog_error(address, std::strerror(-fd), -fd);
}

Result<int> open_remote(std::string_view host_port, int type, const std::string& address) {
  const auto where = parse_host_port(host_port);
  if (!where || !where->port || *where->port < 1)
    return syslog_error(address, "expected host:port");
  const auto found =
      net::resolve(where->host, static_cast<uint16_t>(*where->port), net::Resolve::all);
  if (!found) return syslog_error(address, found.error().text);
  int fd = -EADDRNOTAVAIL;
  for (const net::SocketAddress& each : found.value())
    if (fd = connect_to_syslog(net::SystemAddress(each), type); fd >= 0) return fd;
  return syslog_error(address, std::strerror(-fd), -fd);
}

}  // namespace

Result<int> open_syslog(const std::string& address) {
  if (address.empty()) return open_local(kLocalSyslog, address);
  const size_t end = address.find("://");
  const std::string network = address.substr(0, end);
  const std::string rest = end == std::string::npos ? "" : address.substr(end + 3);
  if (network == "unix") return open_local(rest, address);
  if (network == "udp") return open_remote(rest, SOCK_DGRAM, address);
  if (network == "tcp") return open_remote(rest, SOCK_STREAM, address);
  return syslog_error(address, "expected udp://, tcp:// or unix://");
}

std::string syslog_line(int64_t when_ns, LogLevel level, std::string_view text, bool remote) {
  const std::string origin =
      remote ? net::format_time(when_ns, net::Zone::utc, "%Y-%m-%dT%H:%M:%SZ ") + net::host_name()
             : net::format_time(when_ns, net::Zone::local, "%b %e %H:%M:%S");
  // Like nats-server, sets a facility only for the local syslog.
  std::string line = "<" + std::to_string((remote ? 0 : LOG_DAEMON) | syslog_severity(level)) +
                     ">" + origin + " " + own_program_name() + "[" + std::to_string(getpid()) +
                     "]: ";
  line += text;
  line += '\n';
  return line;
}

}  // namespace pipit

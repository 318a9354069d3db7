#include "server/process/ports_file.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <vector>

#include "protocol/json_writer.h"
#include "server/https/host_port.h"

namespace pipit {
namespace {

Result<void> write_whole(const std::string& path, const std::string& text, mode_t mode) {
  const std::string fresh = path + ".new";
  const auto failed = [&](const char* call) {
    const int saved = errno;
    ::unlink(fresh.c_str());
    return Error{Errc::io, saved, call, path + ": " + std::strerror(saved)};
  };
  const int fd = ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
  if (fd < 0) return failed("open");
  const ssize_t n = ::write(fd, text.data(), text.size());
  ::close(fd);
  if (n != static_cast<ssize_t>(text.size())) return failed("write");
  if (::rename(fresh.c_str(), path.c_str()) != 0) return failed("rename");
  return {};
}

// A listener on every interface has one URL for each address.
std::vector<std::string> urls(const char* scheme, const std::string& host, int port) {
  std::vector<std::string> out;
  if (host != "0.0.0.0" && host != "::" && !host.empty()) {
    out.push_back(scheme + join_host_port(host, port));
    return out;
  }
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) == 0) {
    for (const ifaddrs* a = list; a != nullptr; a = a->ifa_next) {
      const int family = a->ifa_addr == nullptr ? 0 : a->ifa_addr->sa_family;
      if (family != AF_INET && family != AF_INET6) continue;
      const void* address = family == AF_INET
                                ? static_cast<const void*>(
                                      &reinterpret_cast<const sockaddr_in*>(a->ifa_addr)->sin_addr)
                                : &reinterpret_cast<const sockaddr_in6*>(a->ifa_addr)->sin6_addr;
      char text[INET6_ADDRSTRLEN];
      if (inet_ntop(family, address, text, sizeof text) != nullptr)
        out.push_back(scheme + join_host_port(text, port));
    }
    freeifaddrs(list);
  }
  if (out.empty()) out.push_back(scheme + join_host_port("127.0.0.1", port));
  return out;
}

}  // namespace

Result<void> write_pid_file(const std::string& path) {
  const auto failed = [&](const char* call) {
    return Error{Errc::io, errno, call, path + ": " + std::strerror(errno)};
  };
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return failed("open");
  const std::string text = std::to_string(getpid());
  const ssize_t n = ::write(fd, text.data(), text.size());
  Result<void> result;
  if (n != static_cast<ssize_t>(text.size())) result = failed("write");
  ::close(fd);
  return result;
}

Result<std::string> write_ports_file(const std::string& folder, const std::string& exe,
                                     const std::vector<OpenPort>& ports) {
  const std::string path = folder + "/" + exe + "_" + std::to_string(getpid()) + ".ports";
  std::string text;
  proto::JsonWriter w(text);
  w.begin_object();
  for (const std::string_view list : {"nats", "monitoring", "leafnodes", "websocket", "mqtt"}) {
    const auto is_listed = [list](const OpenPort& one) {
      return one.list == list && one.port != 0;
    };
    if (std::ranges::none_of(ports, is_listed)) continue;
    w.key(list).begin_array();
    for (const OpenPort& one : ports)
      if (is_listed(one))
        for (const std::string& url : urls(one.scheme, one.host, one.port)) w.value(url);
    w.end_array();
  }
  w.end_object();
  PIPIT_TRY(write_whole(path, text, 0644));
  return path;
}

}  // namespace pipit

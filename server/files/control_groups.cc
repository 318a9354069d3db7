#include "server/files/control_groups.h"

#include <algorithm>
#include <charconv>

#include "server/files/read_file.h"
#include "transport/platform/process.h"

namespace pipit {
namespace {

// Turns "/a/./c/../b/" into "/a/b". The root is "", and ".." cannot leave it.
std::string normal_path(std::string_view path) {
  std::string out;
  while (!path.empty()) {
    const size_t end = std::min(path.find('/'), path.size());
    const std::string_view part = path.substr(0, end);
    path.remove_prefix(std::min(end + 1, path.size()));
    if (part == "..")
      out.resize(out.empty() ? 0 : out.rfind('/'));
    else if (!part.empty() && part != ".")
      (out += '/') += part;
  }
  return out;
}

// For example, "cpu,cpuacct" includes the controller "cpu".
bool names_controller(std::string_view controllers, std::string_view wanted) {
  while (!controllers.empty()) {
    const size_t comma = std::min(controllers.find(','), controllers.size());
    if (controllers.substr(0, comma) == wanted) return true;
    controllers.remove_prefix(std::min(comma + 1, controllers.size()));
  }
  return false;
}

}  // namespace

std::string own_control_groups() {
  if (!net::can_trust_proc()) return {};
  const auto membership = read_file("/proc/self/cgroup", size_t{1} << 20);
  return membership.ok() ? membership.value() : std::string();
}

std::vector<ControlGroup> control_groups(const std::string& root, std::string_view membership,
                                         std::string_view controller) {
  std::vector<ControlGroup> groups;
  while (!membership.empty()) {
    // A line is "ID:CONTROLLERS:PATH"; version 2 has one, without controllers.
    const size_t end = std::min(membership.find('\n'), membership.size());
    const std::string_view line = membership.substr(0, end);
    membership.remove_prefix(std::min(end + 1, membership.size()));
    const size_t first = line.find(':');
    const size_t second = line.find(':', first + 1);
    if (first == std::string_view::npos || second == std::string_view::npos) continue;
    const std::string_view controllers = line.substr(first + 1, second - first - 1);
    const bool version_2 = controllers.empty();
    if (!version_2 && !names_controller(controllers, controller)) continue;
    const std::string mount = version_2 ? root : root + '/' + std::string(controller);
    std::string group = normal_path(line.substr(second + 1));
    // In a container, the reported path may not exist in the mounted hierarchy, so include each
    // ancestor up to the root.
    while (true) {
      groups.push_back({mount + group, version_2});
      if (group.empty()) break;
      group.resize(group.rfind('/'));
    }
  }
  return groups;
}

std::vector<int64_t> numbers_in(const std::string& path) {
  const auto read = read_file(path, 4096);
  std::vector<int64_t> numbers;
  if (!read.ok()) return numbers;
  const std::string& text = read.value();
  const char* at = text.data();
  const char* const end = at + text.size();
  for (int64_t number = 0;;) {
    while (at < end && (*at == ' ' || *at == '\n')) ++at;
    const auto [next, status] = std::from_chars(at, end, number);
    if (status != std::errc()) return numbers;
    numbers.push_back(number);
    at = next;
  }
}

}  // namespace pipit

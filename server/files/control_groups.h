// The control groups of Linux that limit a process, in version 2 or 1.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace pipit {

inline constexpr const char* kControlGroupRoot = "/sys/fs/cgroup";

struct ControlGroup {
  std::string folder;  // may not exist
  bool version_2;
};

// Returns the contents of /proc/self/cgroup, or an empty string if it cannot be read.
std::string own_control_groups();
// The groups of `controller`, such as "cpu", from that of the process up to the root. `root` is kControlGroupRoot,
// `membership` a result of own_control_groups().
std::vector<ControlGroup> control_groups(const std::string& root, std::string_view membership,
                                         std::string_view controller);
// Reads the space-separated numbers at the start of the file.
std::vector<int64_t> numbers_in(const std::string& path);

}  // namespace pipit

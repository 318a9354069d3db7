// Memory and open files of this process, and their limits.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "transport/platform/process.h"

namespace pipit {

using net::open_files_limit;
using net::resident_bytes;

// The memory of the machine, or less if a control group limits it. `root` and `membership`: see control_groups().
uint64_t memory_limit_bytes(const std::string& root, std::string_view membership);

// EMFILE or ENFILE if the process cannot open another file now, else 0. Cheaper than a count.
int lack_of_descriptors();
// Available only on Linux 6.2 and later. Elsewhere, use OpenFileCount.
std::optional<uint64_t> open_files_by_kernel();

// Counts open files in steps, each of which takes a fraction of a millisecond.
class OpenFileCount {
 public:
  OpenFileCount();
  // Returns true when the count is complete.
  bool step();
  uint64_t files() const { return files_; }

 private:
  uint64_t next_ = 0, end_, files_ = 0;  // descriptors from next_ to end_ are still to be tried
};

}  // namespace pipit

#include "server/process/cpu_count.h"

#include <algorithm>
#include <string>
#include <vector>

#include "server/buffers/budget/limit_sizes.h"
#include "server/files/control_groups.h"
#include "server/threads/mailbox.h"
#include "transport/platform/process.h"

namespace pipit {
namespace {

// Of one group; 0: none. A file may be missing, or say "max" for the quota.
uint32_t quota_of(const std::string& group, bool version_2) {
  std::vector<int64_t> numbers = numbers_in(group + (version_2 ? "/cpu.max" : "/cpu.cfs_quota_us"));
  if (!version_2 && numbers.size() == 1)
    for (const int64_t period : numbers_in(group + "/cpu.cfs_period_us")) numbers.push_back(period);
  if (numbers.size() != 2) return 0;
  const int64_t quota = numbers[0], period = numbers[1];
  if (quota <= 0 || period <= 0) return 0;
  return static_cast<uint32_t>(std::min<int64_t>((quota - 1) / period + 1, 1 << 16));
}

}  // namespace

uint32_t quota_cpus(const std::string& root, std::string_view membership) {
  uint32_t least = 0;
  for (const ControlGroup& group : control_groups(root, membership, "cpu"))
    if (const uint32_t cpus = quota_of(group.folder, group.version_2); cpus > 0)
      least = least == 0 ? cpus : std::min(least, cpus);
  return least;
}

uint32_t usable_cpus() {
  const uint32_t count = net::allowed_cpus();
  const uint32_t quota = quota_cpus(kControlGroupRoot, own_control_groups());
  return quota == 0 ? count : std::min(count, quota);
}

uint32_t default_reactors(uint32_t cpus, uint64_t memory_limit, uint64_t open_files_limit) {
  // A reactor takes 5 to 7 descriptors, by the version of libuv. Clients and streams keep more than half of all.
  constexpr LimitSize kByOpenFiles{16};
  const size_t most = std::clamp(cpus, 1U, Mailbox::kMaxReactors);
  return static_cast<uint32_t>(
      kByOpenFiles.within(open_files_limit, sizes::kReactors.within(memory_limit, most)));
}

}  // namespace pipit

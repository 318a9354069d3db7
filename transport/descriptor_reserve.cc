#include "transport/descriptor_reserve.h"

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "transport/platform/process.h"

namespace pipit::net {
namespace {

constexpr uint64_t kReservedShare = 4;  // at most a quarter of the descriptor limit

// The limit of open files belongs to the process, and so does this sum.
std::atomic<size_t>& reserved_descriptors() {
  static std::atomic<size_t> count{0};
  return count;
}

}  // namespace

DescriptorReserve::DescriptorReserve(size_t wanted) : wanted_(wanted) {
  reserved_descriptors() += wanted;
}

DescriptorReserve::~DescriptorReserve() { reserved_descriptors() -= wanted_; }

size_t DescriptorReserve::size() const {
  const uint64_t limit = open_files_limit();
  return limit == 0 ? wanted_
                    : static_cast<size_t>(std::min<uint64_t>(wanted_, limit / kReservedShare));
}

bool DescriptorReserve::contains(int fd) {
  const uint64_t wanted = reserved_descriptors();
  const uint64_t limit = wanted == 0 ? 0 : open_files_limit();
  return limit != 0 &&
         static_cast<uint64_t>(fd) >= limit - std::min(wanted, limit / kReservedShare);
}

}  // namespace pipit::net

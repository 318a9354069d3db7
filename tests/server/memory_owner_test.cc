// The rule by which owners and accounts may grow, and what charges report.
#include "server/buffers/budget/memory_owner.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace memory_owner_test {

using namespace pipit;

constexpr uint64_t kMb = 1 << 20, kLimit = 64 * kMb, kFree = 56 * kMb;

struct Budget {
  std::shared_ptr<MemoryUse> use = std::make_shared<MemoryUse>();

  Budget() { use->limit = kLimit; }
  MemoryCharge charge(const char* account, const char* name, uint32_t step = 0) const {
    return {std::make_shared<MemoryOwner>(use, account, name), MemoryKind::memory_streams, step};
  }
};

void fill(MemoryCharge& charge) {
  while (charge.owner()->may_grow(1024)) charge.add(1024);
}

TEST_CASE("an owner stops at three quarters of what was free, and the next one does so again") {
  const Budget budget;
  MemoryCharge first = budget.charge("A", "stream \"S\""), second = budget.charge("B", "second");
  CHECK_FALSE(first.owner()->may_grow(kFree / 4 * 3 + 1));
  fill(first);
  CHECK(first.bytes() == kFree / 4 * 3);
  std::string told;
  budget.use->on_refusal = [&told](const std::string& text) { told = text; };
  const std::string text = first.owner()->refuse(1024);
  CHECK(text ==
        "memory_limit leaves no room for 1.0 KB more for stream \"S\" in account \"A\": it holds "
        "42.0 MB, and 14.0 MB are free");
  CHECK(told == text);
  fill(second);
  CHECK(second.bytes() == kFree / 16 * 3);
  const std::vector<MemoryHolding> largest = budget.use->largest_owners(1);
  REQUIRE(largest.size() == 1);
  CHECK(largest[0].bytes == first.bytes());
}

TEST_CASE("a full account refuses new and large owners, but not small ones or other accounts") {
  const Budget budget;
  MemoryCharge small = budget.charge("A", "small"), large = budget.charge("A", "large");
  small.add(1024);
  large.add(2 * kMb);
  std::vector<MemoryCharge> crowd;
  while (crowd.emplace_back(budget.charge("A", "one")).owner()->may_start(32 << 10))
    crowd.back().add(32 << 10);
  CHECK(budget.use->free_bytes() / kMb == kFree / 8 / kMb);
  CHECK(crowd.back().owner()->refuse(32 << 10).find("its account holds 49.0 MB") !=
        std::string::npos);
  CHECK_FALSE(large.owner()->may_grow(32 << 10));
  fill(small);
  CHECK(small.bytes() == kLimit / 64);
  CHECK(budget.charge("B", "other").owner()->may_start(4 * kMb));
}

TEST_CASE("the small owners of an account leave a sixteenth to other accounts") {
  const Budget budget;
  std::vector<MemoryCharge> crowd;
  for (int i = 0; i < 100; ++i) fill(crowd.emplace_back(budget.charge("A", "one")));
  CHECK(budget.use->free_bytes() / 4096 == kFree / 16 / 4096);
  CHECK(crowd.back().owner()->refuse(1024).find("its account holds") != std::string::npos);
  CHECK(budget.charge("B", "other").owner()->may_start(2 * kMb));
}

TEST_CASE("caches and buffers count as free, and messages in transit up to an eighth") {
  const Budget budget;
  const auto free_beside = [&budget](MemoryKind kind, uint64_t megabytes) {
    MemoryCharge charge(*budget.use, kind, 0);
    charge.add(static_cast<size_t>(megabytes * kMb));
    return budget.use->free_bytes();
  };
  CHECK(free_beside(MemoryKind::store_caches, 20) == kFree);
  CHECK(free_beside(MemoryKind::buffers, 20) == kFree);
  CHECK(free_beside(MemoryKind::store_writes, 8) == kFree);
  CHECK(free_beside(MemoryKind::store_writes, 9) == kFree - kMb);
  CHECK(free_beside(MemoryKind::link_buffers, 1) == kFree - kMb);
  CHECK(free_beside(MemoryKind::mqtt, 100) == 0);
}

TEST_CASE("a charge reports in steps, takes its bytes to another owner, and leaves nothing") {
  const Budget budget;
  MemoryCharge charge = budget.charge("A", "first", 1000);
  const std::shared_ptr<MemoryOwner> first = charge.owner();
  charge.add(kMb);
  charge.add(900);
  charge.remove(1800);
  CHECK(first->bytes() == kMb + 1000);
  charge.set_owner(std::make_shared<MemoryOwner>(budget.use, "B", "second"));
  CHECK(first->bytes() == 0);
  const std::vector<MemoryHolding> accounts = budget.use->largest_accounts(5);
  REQUIRE(accounts.size() == 1);
  CHECK(accounts[0].account == "B");
  charge = MemoryCharge();
  CHECK(budget.use->free_bytes() == kFree);
  CHECK(budget.use->largest_owners(5).empty());
}

}  // namespace memory_owner_test

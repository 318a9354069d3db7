#include "server/buffers/budget/memory_owner.h"

#include <algorithm>
#include <mutex>
#include <utility>

namespace pipit {
namespace {

constexpr uint64_t kOwnerFactor = 3, kAccountFactor = 7;
constexpr uint64_t kSmallOwnerParts = 64;  // of the limit
// An account's limit for its small owners. They may use half of the memory that the account must
// otherwise leave free.
constexpr uint64_t kSmallOwnersFactor = 15;

// The largest growth after which `held` is still within `factor` times the free memory.
uint64_t room_by(uint64_t factor, uint64_t held, uint64_t free) {
  return (factor * free - std::min(held, factor * free)) / (factor + 1);
}

uint64_t load(const std::atomic<int64_t>& bytes) {
  return static_cast<uint64_t>(std::max<int64_t>(bytes.load(std::memory_order_relaxed), 0));
}

std::string amount(uint64_t bytes) {
  const bool is_small = bytes < (1 << 20);
  const uint64_t tenths = ((is_small ? bytes : bytes >> 10) * 10 + 512) >> 10;
  return std::to_string(tenths / 10) + '.' + std::to_string(tenths % 10) +
         (is_small ? " KB" : " MB");
}

}  // namespace

MemoryOwner::MemoryOwner(std::shared_ptr<MemoryUse> use, std::string_view account, std::string name)
    : use_(std::move(use)), name_(std::move(name)) {
  const std::lock_guard lock(use_->mutex_);
  account_ = &*use_->accounts_.try_emplace(std::string(account), 0).first;
}

MemoryOwner::~MemoryOwner() {
  if (!is_large_.load(std::memory_order_relaxed)) return;
  const std::lock_guard lock(use_->mutex_);
  use_->large_owners_.erase(this);
}

uint64_t MemoryOwner::bytes() const { return load(bytes_); }

uint64_t MemoryOwner::account_bytes() const { return load(account_->second); }

uint64_t MemoryOwner::account_room(uint64_t free) const {
  return account().empty() ? UINT64_MAX : room_by(kAccountFactor, account_bytes(), free);
}

uint64_t MemoryOwner::room() const {
  if (use_->limit == 0) return UINT64_MAX;
  const uint64_t free = use_->free_bytes(), held = bytes(), small = use_->limit / kSmallOwnerParts;
  const uint64_t exempt =
      std::min(small - std::min(held, small), room_by(kSmallOwnersFactor, account_bytes(), free));
  return std::min(room_by(kOwnerFactor, held, free), std::max(account_room(free), exempt));
}

bool MemoryOwner::may_start(uint64_t bytes) const {
  return use_->limit == 0 || bytes <= std::min(room(), account_room(use_->free_bytes()));
}

std::string MemoryOwner::refuse(uint64_t bytes) const {
  const uint64_t free = use_->free_bytes(), held = this->bytes();
  const bool is_by_account = !account().empty() && bytes <= room_by(kOwnerFactor, held, free);
  std::string text = "memory_limit leaves no room for " + amount(bytes) + " more for " +
                     MemoryHolding{name_, account()}.name() +
                     (is_by_account ? ": its account holds " : ": it holds ") +
                     amount(is_by_account ? account_bytes() : held) + ", and " + amount(free) +
                     " are free";
  if (use_->on_refusal) use_->on_refusal(text);
  return text;
}

void MemoryOwner::add(int64_t bytes) {
  account_->second.fetch_add(bytes, std::memory_order_relaxed);
  if (bytes_.fetch_add(bytes, std::memory_order_relaxed) + bytes < MemoryUse::kLargeOwner ||
      is_large_.load(std::memory_order_relaxed))
    return;
  const std::lock_guard lock(use_->mutex_);
  use_->large_owners_.insert(this);
  is_large_.store(true, std::memory_order_relaxed);
}

MemoryCharge::MemoryCharge(std::shared_ptr<MemoryOwner> owner, MemoryKind kind, uint32_t step)
    : use_(&owner->use()), owner_(std::move(owner)), step_(step), kind_(kind) {}

MemoryCharge::MemoryCharge(MemoryCharge&& other) noexcept { *this = std::move(other); }

MemoryCharge& MemoryCharge::operator=(MemoryCharge&& other) noexcept {
  if (this == &other) return *this;
  report(0);
  use_ = std::exchange(other.use_, nullptr);
  owner_ = std::move(other.owner_);
  bytes_ = std::exchange(other.bytes_, 0);
  reported_ = std::exchange(other.reported_, 0);
  step_ = other.step_;
  kind_ = other.kind_;
  return *this;
}

void MemoryCharge::set_owner(std::shared_ptr<MemoryOwner> owner) {
  const int64_t reported = reported_;
  report(0);
  use_ = &owner->use();
  owner_ = std::move(owner);
  report(reported);
}

void MemoryCharge::report(int64_t bytes) {
  const int64_t change = bytes - std::exchange(reported_, bytes);
  if (change == 0 || use_ == nullptr) return;
  use_->gauge(kind_).fetch_add(change, std::memory_order_relaxed);
  if (owner_ != nullptr) owner_->add(change);
}

}  // namespace pipit

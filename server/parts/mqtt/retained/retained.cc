#include "server/parts/mqtt/retained/retained.h"

#include <algorithm>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <utility>

#include "pipit/result.h"
#include "protocol/sorted_subjects.h"
#include "protocol/subject.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/own_copy.h"

namespace pipit::mqtt {
namespace {

constexpr int64_t kRetainedOverhead =
    200;  // bytes of memory that a message takes besides its texts

// The memory of a topic that weight() leaves out.
int64_t entry_bytes(std::string_view subject) {
  return static_cast<int64_t>(subject.size() + sizeof(RetainedMessage) + kSlabOverhead);
}

}  // namespace

int64_t Retained::weight(const RetainedMessage& message) {
  return static_cast<int64_t>(message.held.slab.capacity()) + kRetainedOverhead;
}

Retained::Growth Retained::check(std::string_view subject, size_t slab_bytes,
                                 const Limits& limits) const {
  const auto found = by_subject_.find(subject);
  const bool known = found != by_subject_.end();
  const int64_t more =
      static_cast<int64_t>(slab_bytes) + kRetainedOverhead - (known ? weight(*found->second) : 0);
  if (bytes_ - exempt_bytes_ + more > limits.bytes && more > 0) return {Kept::refused};
  if (!known && static_cast<int64_t>(by_subject_.size()) - exempt_messages_ >= limits.messages)
    return {Kept::refused};
  Growth growth{Kept::yes, more, more + (known ? 0 : entry_bytes(subject))};
  const MemoryOwner& owner = *charge_.owner();
  if (growth.memory <= 0 || limits.memory == Memory::granted || owner.use().limit == 0)
    return growth;
  const auto wanted = static_cast<uint64_t>(growth.memory);
  // New topics must leave headroom, so that existing topics can still grow by a few bytes.
  growth.asked = wanted + (known ? 0 : charge_.bytes() / 64);
  // Stored messages must load again, even if other owners have since used most of the free memory.
  const bool fits = limits.memory == Memory::stored ? owner.use().free_bytes() > growth.asked
                                                    : owner.may_grow(growth.asked);
  if (!fits) growth.kept = Kept::no_memory;
  return growth;
}

std::string Retained::refusal(std::string_view subject, const proto::Message& message,
                              const Limits& limits) const {
  if (charge_.owner()->use().limit == 0 || message.body().empty()) return {};
  const Outgoing copy{.subject = subject,
                      .reply = message.reply,
                      .headers = message.headers(),
                      .bytes = message.body()};
  const std::shared_lock lock(mutex_);
  const Growth growth = check(subject, copy.room(), limits);
  if (growth.kept != Kept::no_memory) return {};
  return charge_.owner()->refuse(growth.asked);
}

Retained::Kept Retained::set(std::string_view subject, std::string_view reply,
                             std::string_view headers, std::string_view payload, uint8_t qos,
                             const Limits& limits) {
  auto made = std::make_shared<RetainedMessage>();
  made->held = own_copy(subject, reply, headers, payload);
  made->qos = qos;
  made->is_exempt = limits.is_exempt;
  made->expires_ms = expiry_in(headers).value_or(0);
  const std::unique_lock lock(mutex_);
  if (limits.is_older && by_subject_.contains(subject)) return Kept::yes;
  const Growth growth = check(subject, made->held.slab.capacity(), limits);
  if (growth.kept == Kept::no_memory) (void)charge_.owner()->refuse(growth.asked);
  if (growth.kept != Kept::yes) return growth.kept;
  bytes_ += growth.counted;
  charge_.set(static_cast<size_t>(static_cast<int64_t>(charge_.bytes()) + growth.memory));
  auto found = by_subject_.find(subject);
  if (found != by_subject_.end()) {
    count_exempt(*found->second, -1);
    by_expiry_.erase({found->second->expires_ms, subject});
    found->second->is_outdated.store(true, std::memory_order_relaxed);
  } else {
    found = by_subject_.emplace(subject, nullptr).first;
  }
  if (made->expires_ms != 0) by_expiry_.emplace(made->expires_ms, found->first);
  count_exempt(*made, 1);
  found->second = std::move(made);
  return Kept::yes;
}

bool Retained::remove(std::string_view subject) {
  const std::unique_lock lock(mutex_);
  const auto found = by_subject_.find(subject);
  if (found == by_subject_.end()) return false;
  erase(found);
  return true;
}

void Retained::count_exempt(const RetainedMessage& message, int64_t sign) {
  if (!message.is_exempt) return;
  exempt_messages_ += sign;
  exempt_bytes_ += sign * weight(message);
}

void Retained::erase(BySubject::iterator entry) {
  count_exempt(*entry->second, -1);
  bytes_ -= weight(*entry->second);
  charge_.remove(static_cast<size_t>(weight(*entry->second) + entry_bytes(entry->first)));
  by_expiry_.erase({entry->second->expires_ms, entry->first});
  entry->second->is_outdated.store(true, std::memory_order_relaxed);
  by_subject_.erase(entry);
}

std::vector<std::string> Retained::remove_expired(int64_t now_ms, size_t most) {
  std::vector<std::string> subjects;
  const std::unique_lock lock(mutex_);
  while (subjects.size() < most && !by_expiry_.empty() && by_expiry_.begin()->first <= now_ms)
    erase(by_subject_.find(subjects.emplace_back(by_expiry_.begin()->second)));
  return subjects;
}

std::vector<RetainedRef> Retained::find(std::string_view pattern) const {
  std::vector<RetainedRef> matching;
  std::string from;
  size_t looks = SIZE_MAX;
  find_some(pattern, from, looks, matching);
  return matching;
}

bool Retained::find_some(std::string_view pattern, std::string& from, size_t& looks,
                         std::vector<RetainedRef>& found) const {
  PIPIT_ASSERT(looks > 0);
  const std::shared_lock lock(mutex_);
  if (!proto::has_wildcard(pattern)) {
    if (const auto at = by_subject_.find(pattern); at != by_subject_.end())
      found.push_back(at->second);
    --looks;
    return true;
  }
  for (auto at = by_subject_.lower_bound(std::exchange(from, {})); at != by_subject_.end();) {
    if (looks == 0) {
      from = at->first;
      return false;
    }
    --looks;
    const std::optional<std::string> next = proto::skip_unless_colliding(at->first, pattern);
    if (!next && proto::matches(pattern, at->first)) found.push_back(at->second);
    if (next && next->empty()) break;
    ++at;
    if (next && at != by_subject_.end() && at->first < *next) at = by_subject_.lower_bound(*next);
  }
  return true;
}

size_t Retained::size() const {
  const std::shared_lock lock(mutex_);
  return by_subject_.size();
}

bool Retained::has_client_messages() const {
  const std::shared_lock lock(mutex_);
  return std::cmp_greater(by_subject_.size(), exempt_messages_);
}

int64_t Retained::bytes() const {
  const std::shared_lock lock(mutex_);
  return bytes_;
}

}  // namespace pipit::mqtt

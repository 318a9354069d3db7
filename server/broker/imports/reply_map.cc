#include "server/broker/imports/reply_map.h"

#include <algorithm>
#include <utility>

#include "pipit/options.h"
#include "protocol/api_subjects.h"
#include "protocol/subject.h"
#include "server/buffers/memory/estimates.h"

namespace pipit {
namespace {

constexpr std::string_view kDigits =
    "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
constexpr size_t kPart = 6;
constexpr int64_t kStandardThresholdNs = 120 * kNsPerSecond;

void append_digits(std::string& out, uint64_t number, size_t count) {
  for (; count > 0; --count, number /= kDigits.size()) out += kDigits[number % kDigits.size()];
}

}  // namespace

ReplyMap::ReplyMap(uint16_t reactor, Random& random, std::shared_ptr<MemoryOwner> owner)
    : root_([&] {
        std::string root(kPrefix);
        append_digits(root, reactor, 2);
        append_digits(root, random.next(), kPart - 2);
        return root += '.';
      }()),
      charge_(std::move(owner), MemoryKind::connections) {}

std::optional<uint16_t> ReplyMap::reactor_of(std::string_view reply) {
  if (reply.size() != kPrefix.size() + 2 * kPart + 1 || !reply.starts_with(kPrefix))
    return std::nullopt;
  const size_t low = kDigits.find(reply[kPrefix.size()]);
  const size_t high = kDigits.find(reply[kPrefix.size() + 1]);
  if (low == std::string_view::npos || high == std::string_view::npos) return std::nullopt;
  return static_cast<uint16_t>(high * kDigits.size() + low);
}

int64_t ReplyMap::threshold_ns(const ServiceRoute& route) {
  const int64_t given = route.service.response_threshold_ns;
  return given > 0 ? given : kStandardThresholdNs;
}

std::string ReplyMap::add(Expected expected, Random& random, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  std::string reply;
  do {
    reply = root_;
    append_digits(reply, random.next(), kPart);
    if (proto::is_jetstream_reply(expected.reply)) reply[root_.size()] = proto::kJetStreamReplyMark;
  } while (by_reply_.contains(reply));
  constexpr size_t kLinks = 2 * sizeof(void*), kInTable = 64;
  size_t bytes = heap_bytes(sizeof(Entry) + kLinks) + kInTable + string_bytes(reply.size()) +
                 string_bytes(expected.reply.capacity()) +
                 string_bytes(expected.subject.capacity());
  if (const LatencySample* const sample = expected.sample.get())
    bytes += heap_bytes(sizeof *sample) + string_bytes(sample->requestor.capacity()) +
             string_bytes(sample->headers.capacity());
  make_room(bytes);
  charge_.add(bytes);
  Entries& entries = by_route_[expected.route.get()];
  if (entries.size() == kMaxOfImport) drop_oldest(entries);
  if (expected.sample != nullptr) measured_.fetch_add(1, std::memory_order_relaxed);
  entries.push_back({reply, now_ns, std::move(expected), bytes});
  by_reply_.emplace(entries.back().reply, std::prev(entries.end()));
  return reply;
}

// Evicts only enough for the new request, so the map does not shrink for other owners.
void ReplyMap::make_room(size_t bytes) {
  constexpr uint64_t kAlwaysKept = 256 * 1024;  // so that requests work while nothing is free
  const uint64_t before = charge_.bytes();
  if (before < kAlwaysKept || charge_.owner()->may_grow(bytes)) return;
  (void)charge_.owner()->refuse(bytes);
  while (charge_.bytes() + bytes > before && !by_route_.empty()) {
    const auto longest = std::ranges::max_element(
        by_route_, {}, [](const auto& each) { return each.second.size(); });
    take(longest->second.begin());
  }
}

void ReplyMap::drop_oldest(Entries& entries) {
  charge_.remove(entries.front().bytes);
  if (entries.front().expected.sample != nullptr) measured_.fetch_sub(1, std::memory_order_relaxed);
  by_reply_.erase(entries.front().reply);
  entries.pop_front();
}

ReplyMap::Expected ReplyMap::take(Entries::iterator entry) {
  charge_.remove(entry->bytes);
  by_reply_.erase(entry->reply);
  Expected expected = std::move(entry->expected);
  if (expected.sample != nullptr) measured_.fetch_sub(1, std::memory_order_relaxed);
  const auto entries = by_route_.find(expected.route.get());
  entries->second.erase(entry);
  if (entries->second.empty()) by_route_.erase(entries);
  return expected;
}

std::optional<ReplyMap::Expected> ReplyMap::answered(std::string_view reply, const Account& service,
                                                     bool last, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  const auto found = by_reply_.find(reply);
  if (found == by_reply_.end() || found->second->expected.service != &service) return std::nullopt;
  const Entries::iterator entry = found->second;
  Expected& expected = entry->expected;
  if (last || expected.route->service.response == ServiceResponse::one) return take(entry);
  entry->since_ns = now_ns;
  Entries& entries = by_route_[expected.route.get()];
  entries.splice(entries.end(), entries, entry);
  if (expected.sample != nullptr) measured_.fetch_sub(1, std::memory_order_relaxed);
  return Expected{expected.service, expected.asker, expected.reply,
                  expected.subject, expected.route, std::move(expected.sample)};
}

std::optional<std::pair<Account*, std::string>> ReplyMap::way_back(std::string_view reply,
                                                                   const Account& service) const {
  const std::lock_guard lock(mutex_);
  const auto found = by_reply_.find(reply);
  if (found == by_reply_.end() || found->second->expected.service != &service) return std::nullopt;
  return std::pair(found->second->expected.asker, found->second->expected.reply);
}

std::optional<ReplyMap::Expected> ReplyMap::forget(std::string_view reply) {
  const std::lock_guard lock(mutex_);
  const auto found = by_reply_.find(reply);
  if (found == by_reply_.end()) return std::nullopt;
  return take(found->second);
}

std::optional<ReplyMap::Asked> ReplyMap::asked(std::string_view reply) {
  std::optional<Asked> first;
  std::string next(reply.starts_with(kPrefix) ? reply : std::string_view());
  while (!next.empty()) {
    std::optional<Expected> expected = forget(next);
    if (!expected) break;
    next = expected->reply;
    first = Asked{std::move(expected->subject), std::move(expected->reply)};
  }
  return first;
}

std::vector<ReplyMap::Expected> ReplyMap::abandoned(
    const Account& account, std::string_view pattern,
    const std::function<bool(const std::string& reply)>& is_heard) {
  const std::lock_guard lock(mutex_);
  std::vector<Entries::iterator> found;
  for (auto& [route, entries] : by_route_)
    for (auto entry = entries.begin(); entry != entries.end(); ++entry)
      if (entry->expected.sample != nullptr && entry->expected.asker == &account &&
          proto::matches(pattern, entry->expected.reply) && !is_heard(entry->expected.reply))
        found.push_back(entry);
  std::vector<Expected> gone;
  gone.reserve(found.size());
  for (const Entries::iterator entry : found) gone.push_back(take(entry));
  return gone;
}

std::vector<ReplyMap::Expected> ReplyMap::expired(int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  std::vector<Expected> late;
  for (auto entries = by_route_.begin(); entries != by_route_.end();) {
    const int64_t threshold = threshold_ns(*entries->first);
    std::list<Entry>& list = entries->second;
    while (!list.empty() && list.front().since_ns + threshold <= now_ns) {
      Expected& expected = list.front().expected;
      late.push_back({expected.service, expected.asker, {}, {}, expected.route, nullptr});
      if (expected.sample != nullptr) {
        late.back().sample = std::move(expected.sample);
        measured_.fetch_sub(1, std::memory_order_relaxed);
      }
      drop_oldest(list);
    }
    entries = list.empty() ? by_route_.erase(entries) : std::next(entries);
  }
  return late;
}

std::optional<int64_t> ReplyMap::next_deadline_ns() const {
  const std::lock_guard lock(mutex_);
  std::optional<int64_t> next;
  for (const auto& [route, entries] : by_route_) {
    const int64_t due = entries.front().since_ns + threshold_ns(*route);
    next = next ? std::min(*next, due) : due;
  }
  return next;
}

}  // namespace pipit

#include "server/parts/jetstream/setup/outbox_names.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <iterator>
#include <system_error>
#include <utility>

#include "protocol/sha256.h"

namespace pipit {
namespace {

// A name has the first characters of the id, and then 46 random bits.
constexpr size_t kOutboxNameSize = 12, kOutboxIdPrefixSize = 3;
// The fewest names that the record keeps with a small max_payload: always, and while their messages are unsent.
constexpr size_t kMinOutboxNames = 32, kMinWaitingOutboxNames = 256;

std::string draw_outbox_name(const std::string& id, const std::string& server_id) {
  const std::string hash = proto::sha256_hex(id + server_id);
  std::string name = id.substr(0, kOutboxIdPrefixSize);
  uint64_t bits = 0;
  std::from_chars(hash.data(), hash.data() + 16, bits, 16);
  for (; name.size() < kOutboxNameSize; bits /= 36)
    name += "0123456789abcdefghijklmnopqrstuvwxyz"[bits % 36];
  return name;
}

}  // namespace

size_t OutboxNames::limit_for(int64_t max_payload) {
  constexpr int64_t kBytesForEach = 64;  // leaves half of the request for other settings
  return static_cast<size_t>(
      std::clamp<int64_t>(max_payload / kBytesForEach, kMinOutboxNames, kMaxNames));
}

std::string OutboxNames::id_of(const std::string& server_name, const std::string& account,
                               const std::string& stream, int64_t created_ns) {
  return proto::sha256_hex(server_name + ' ' + account + ' ' + stream + ' ' +
                           std::to_string(created_ns))
      .substr(0, kOutboxNameSize);
}

OutboxNames::OutboxNames(std::string id, std::string_view record) : id_(std::move(id)) {
  const auto is_name_char = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z'); };
  for (uint64_t before = 0; record.size() >= kOutboxNameSize; before = ranges_.back().last_seq) {
    Range& range = ranges_.emplace_back();
    range.name = record.substr(0, kOutboxNameSize);
    record.remove_prefix(kOutboxNameSize);
    if (!std::ranges::all_of(range.name, is_name_char)) break;
    if (record.empty()) return;
    const char* const end = record.data() + record.size();
    const auto [next, error] = std::from_chars(record.data() + 1, end, range.last_seq);
    if (error != std::errc() || next == end || range.last_seq <= before) break;
    record = {next + 1, end};
  }
  ranges_.clear();
  ranges_.emplace_back().name = id_;
}

bool OutboxNames::begin(const std::string& server_id, uint64_t first_seq, uint64_t last_seq,
                        size_t limit) {
  std::string name = draw_outbox_name(id_, server_id);
  if (name == ranges_.back().name) return false;
  // Drops names without sequences. A stream that has lost its end may have several.
  while (ranges_.size() > 1 && ranges_[ranges_.size() - 2].last_seq >= last_seq) ranges_.pop_back();
  ranges_.back().last_seq = last_seq;
  if (last_seq == 0) ranges_.clear();
  ranges_.emplace_back().name = std::move(name);
  // The next name takes over the sequences of a dropped one. A backlog exceeds the limit only if merge_unsent() cannot tell which
  // messages are unsent. Those in its middle are the least likely to be in flight, where a new name would cause a duplicate.
  while (ranges_.size() > limit) {
    const bool is_oldest_unused = ranges_.front().last_seq < first_seq;
    if (!is_oldest_unused && ranges_.size() <= kMinWaitingOutboxNames) break;
    ranges_.erase(ranges_.begin() + (is_oldest_unused ? 0 : std::ssize(ranges_) / 2));
  }
  return true;
}

// Clones share the first ranges of a backlog, and must agree on their names. So this merges the last ones before the current.
uint64_t OutboxNames::merge_unsent(uint64_t sent_seq, size_t limit) {
  const auto current = std::prev(ranges_.end());
  // The range that has `sent_seq` is sent at least in part.
  auto unsent = std::ranges::lower_bound(ranges_.begin(), current, sent_seq, {}, &Range::last_seq);
  if (sent_seq != 0 && unsent != current) ++unsent;
  const auto kept = static_cast<std::ptrdiff_t>(limit / 4);
  if (current - unsent <= kept) return UINT64_MAX;
  const auto merged = unsent + kept - 1;
  const uint64_t first_renamed = std::prev(merged)->last_seq + 1;
  ranges_.erase(merged, std::prev(current));
  return first_renamed;
}

std::string OutboxNames::record() const {
  std::string text;
  for (const Range& range : ranges_) {
    text += range.name;
    if (&range != &ranges_.back()) text += ' ' + std::to_string(range.last_seq) + ' ';
  }
  return text;
}

const std::string& OutboxNames::name_of(uint64_t seq) const {
  return std::ranges::lower_bound(ranges_, seq, {}, &Range::last_seq)->name;
}

uint64_t OutboxNames::last_seq_of(std::string_view name) const {
  for (const Range& range : ranges_)
    if (range.name == name) return range.last_seq;
  return 0;
}

bool OutboxNames::is_related(std::string_view name) const {
  return name.starts_with(std::string_view(id_).substr(0, kOutboxIdPrefixSize));
}

}  // namespace pipit

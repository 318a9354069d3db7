#include "server/parts/outbox/outbox_batches.h"

#include <charconv>

#include "protocol/to_size.h"

namespace pipit {
namespace {

// By default a hub forgets a batch after 10 s without a message.
constexpr int64_t kBatchUsableNs = 5'000'000'000;

}  // namespace

void OutboxBatches::select(uint32_t stream, std::string_view mark, int64_t now_ns) {
  // The hub's count is unknown if a message was not confirmed.
  if (has_failed_ || !unconfirmed_.empty()) selected_ = {};
  has_failed_ = false;
  unconfirmed_.clear();
  others_[std::exchange(stream_, stream)] = std::move(selected_);
  selected_ = std::exchange(others_[stream], {});
  if (now_ns < selected_.usable_until_ns) return;
  selected_ = {.prefix = std::string(mark) + name_ + std::to_string(++last_number_) + ".1.fail."};
}

std::string OutboxBatches::add(uint64_t seq, uint32_t attempt, bool commits, int64_t now_ns) {
  constexpr const char *kStart = ".0.$FI", *kAppend = ".1.$FI", *kCommit = ".2.$FI";
  const char* const continuing = has_begun() ? kAppend : kStart;
  unconfirmed_.push_back({.seq = seq, .attempt = attempt, .position = ++selected_.count});
  selected_.usable_until_ns = commits ? 0 : now_ns + kBatchUsableNs;
  return selected_.prefix + std::to_string(selected_.count) + (commits ? kCommit : continuing);
}

bool OutboxBatches::fail() { return !std::exchange(has_failed_, true); }

void OutboxBatches::clear() {
  selected_ = {};
  unconfirmed_.clear();
  others_.clear();
}

std::optional<uint64_t> OutboxBatches::position_in(std::string_view reply) const {
  if (!has_begun() || !reply.starts_with(selected_.prefix)) return std::nullopt;
  uint64_t position = 0;
  std::from_chars(reply.data() + selected_.prefix.size(), reply.data() + reply.size(), position);
  return position;
}

OutboxBatches::Sent* OutboxBatches::find(uint64_t position) {
  if (unconfirmed_.empty() || position < unconfirmed_.front().position ||
      position > unconfirmed_.back().position)
    return nullptr;
  return &unconfirmed_[to_size(position - unconfirmed_.front().position)];
}

std::optional<OutboxBatches::Sent> OutboxBatches::confirm_next(uint64_t count) {
  if (unconfirmed_.empty() || unconfirmed_.front().position > count) return std::nullopt;
  const Sent sent = unconfirmed_.front();
  unconfirmed_.pop_front();
  return sent;
}

}  // namespace pipit

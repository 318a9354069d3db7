#include "jetstream/archive/archive_entries.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "protocol/to_size.h"

namespace pipit::js::archive {
namespace {

constexpr size_t kNameMost = 1u << 20;
constexpr size_t kReadAhead = 64u << 10;

void put_number(std::string& out, uint64_t value) {
  for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

}  // namespace

Result<void> EntryWriter::write(std::string_view name, int64_t time_ns, uint64_t seq,
                                std::string_view header, std::string_view payload) {
  head_.clear();
  if (!std::exchange(begun_, true)) head_ = kArchiveMagic;
  put_number(head_, name.size());
  put_number(head_, static_cast<uint64_t>(time_ns) << 1 ^ static_cast<uint64_t>(time_ns >> 63));
  put_number(head_, seq);
  put_number(head_, header.size());
  put_number(head_, payload.size());
  head_ += name;
  PIPIT_TRY(to_.write(head_));
  if (!header.empty()) PIPIT_TRY(to_.write(header));
  if (!payload.empty()) PIPIT_TRY(to_.write(payload));
  return {};
}

Result<std::optional<unsigned char>> EntryReader::byte() {
  if (at_ == buffer_.size()) {
    buffer_.resize(kReadAhead);
    at_ = 0;
    const auto have = from_.read(buffer_.data(), buffer_.size());
    buffer_.resize(have ? have.value() : 0);
    if (!have) return have.error();
    if (buffer_.empty()) return std::optional<unsigned char>();
  }
  return std::optional(static_cast<unsigned char>(buffer_[at_++]));
}

Result<uint64_t> EntryReader::number() {
  uint64_t value = 0;
  for (uint32_t shift = 0; shift < 64; shift += 7) {
    const auto next = byte();
    if (!next) return next.error();
    if (!next.value()) return archive_fault("the backup is truncated");
    value |= uint64_t{*next.value() & 0x7fu} << shift;
    if (*next.value() < 0x80) return value;
  }
  return archive_fault("an entry has a number that is too large");
}

Result<void> EntryReader::fill(char* out, size_t size) {
  const size_t here = std::min(size, buffer_.size() - at_);
  std::memcpy(out, buffer_.data() + at_, here);
  at_ += here;
  const auto rest = read_all(from_, out + here, size - here);
  if (!rest) return rest.error();
  if (rest.value() < size - here) return archive_fault("the backup is truncated");
  return {};
}

Result<std::optional<EntryHead>> EntryReader::next() {
  while (body_left_ > 0) {
    char skipped[4096];
    const size_t part = std::min(to_size(body_left_), sizeof skipped);
    PIPIT_TRY(fill(skipped, part));
    body_left_ -= part;
  }
  if (!std::exchange(begun_, true)) {
    char magic[kArchiveMagic.size()];
    PIPIT_TRY(fill(magic, sizeof magic));
    if (std::string_view(magic, sizeof magic) != kArchiveMagic)
      return archive_fault("the data is not a stream backup");
  }
  const auto first = byte();
  if (!first) return first.error();
  if (!first.value()) return std::optional<EntryHead>();
  --at_;  // that byte begins a number
  EntryHead head;
  uint64_t name_size = 0, time = 0;
  for (uint64_t* const field :
       {&name_size, &time, &head.seq, &head.header_size, &head.payload_size}) {
    const auto value = number();
    if (!value) return value.error();
    *field = value.value();
  }
  constexpr uint64_t kSizeMost = uint64_t{1} << 62;
  if (name_size > kNameMost || head.header_size > kSizeMost || head.payload_size > kSizeMost)
    return archive_fault("a backup entry has an invalid size");
  head.time_ns = static_cast<int64_t>(time >> 1 ^ (~(time & 1) + 1));
  head.name.resize(to_size(name_size));
  PIPIT_TRY(fill(head.name.data(), head.name.size()));
  body_left_ = head.body_size();
  return std::optional(std::move(head));
}

Result<void> EntryReader::read_body(std::string& out, uint64_t most) {
  if (body_left_ > most) return archive_fault("an entry is larger than allowed");
  const std::string_view here = std::string_view(buffer_).substr(at_, to_size(body_left_));
  const std::string begin(here);
  at_ += here.size();
  PIPIT_TRY(read_exactly(from_, body_left_ - begin.size(), out));
  out.insert(0, begin);
  body_left_ = 0;
  return {};
}

}  // namespace pipit::js::archive

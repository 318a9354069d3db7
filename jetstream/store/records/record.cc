#include "jetstream/store/records/record.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <bit>

#include "jetstream/store/records/record_formats.h"
#include "pipit/result.h"
#include "protocol/to_size.h"

namespace pipit::js::store {
namespace {

static_assert(std::endian::native == std::endian::little,
              "fields are written as they are in memory");

constexpr uint32_t kSegmentMagic = 0x47455350;  // "PSEG"

char first_byte(const SegmentFormat& format) {
  return format.version == 1 ? format1::kFirstByte : format2::first_byte(format.key);
}

uint32_t batch_magic(const SegmentFormat& format) {
  return 0x54414200U | static_cast<uint8_t>(first_byte(format));  // then "BAT"
}

// Copies the bytes that the header's checksum covers to `mended`, with the one bit flipped that makes it hold.
bool mend_header(Bytes bytes, const SegmentFormat& format, uint64_t offset, std::string& mended) {
  const size_t most = format.version == 1 ? format1::kRecordHeader : kMostChecked;
  mended.assign(reinterpret_cast<const char*>(bytes.data()), std::min(bytes.size(), most));
  // A bit that the reader does not look at is not the cause.
  const auto claimed = read_record(bytes_of(mended), format, offset, false);
  const uint64_t unparsed = mended.starts_with(first_byte(format)) ? kMostAroundRecord : 1;
  const uint64_t seen = std::min<uint64_t>(mended.size(), claimed ? claimed->end : unparsed);
  for (size_t bit = 0; bit < 8 * seen; ++bit) {
    char& flipped = mended[bit / 8];
    flipped = static_cast<char>(flipped ^ 1 << bit % 8);
    if (read_record(bytes_of(mended), format, offset)) return true;
    flipped = static_cast<char>(flipped ^ 1 << bit % 8);
  }
  return false;
}

// A bad short body also fails the header's checksum. The header is intact if it agrees with the index and with the place of
// the next header.
bool has_only_a_bad_body(Bytes bytes, const SegmentFormat& format, uint64_t offset,
                         uint32_t counted) {
  const auto claimed = read_record(bytes, format, offset, false);
  if (format.version == 1 || !claimed || claimed->counted != counted || claimed->end > bytes.size())
    return false;
  return claimed->end == bytes.size() ||
         get<char>(&bytes[to_size(claimed->end)]) == first_byte(format);
}

}  // namespace

MessageId hash_id(std::string_view id) {
  const XXH128_hash_t hash = XXH3_128bits(id.data(), id.size());
  return {hash.high64, hash.low64 | 1};  // never zero
}

void Record::set_id(std::string_view text) {
  PIPIT_ASSERT(!text.empty());
  id = hash_id(text);
  // A search through long headers would cost more than it saves.
  const size_t at = headers.substr(0, kShortBody).find(text);
  if (at == std::string_view::npos) return;
  id_at = static_cast<uint32_t>(at);
  id_size = static_cast<uint32_t>(text.size());
}

uint64_t checksum(Bytes bytes, uint64_t seed) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

// The seed of XXH3 is not enough of a mix for short inputs that an attacker chooses, but chance and hardware choose these.
uint64_t bound_checksum(Bytes bytes, uint64_t key, uint64_t offset) {
  const std::array place{key, offset};
  return checksum(bytes, XXH3_64bits(place.data(), sizeof place));
}

void write_segment_header(std::string& out, const SegmentHeader& header) {
  char bytes[kSegmentHeader] = {};
  put(bytes, kSegmentMagic);
  put(bytes + 4, header.format.version);
  put(bytes + 6, header.earlier.version);
  put(bytes + 8, header.id);
  put(bytes + 16, header.format.key);
  put(bytes + 24, header.capacity);
  put(bytes + 32, header.boot);
  put(bytes + 40, header.format.base_ns);
  put(bytes + 48, header.earlier.key);
  put(bytes + 56, static_cast<uint64_t>(XXH3_64bits(bytes, 56)));
  out.append(bytes, sizeof bytes);
}

SegmentVerdict read_segment_header(Bytes bytes, SegmentHeader& header) {
  if (bytes.size() < kSegmentHeader) return SegmentVerdict::damaged;
  const std::byte* const at = bytes.data();
  if (get<uint32_t>(at) != kSegmentMagic || get<uint64_t>(at + 56) != XXH3_64bits(at, 56))
    return SegmentVerdict::damaged;
  if (get<uint16_t>(at + 4) > kBlockFormatVersion) return SegmentVerdict::newer;
  header.id = get<uint64_t>(at + 8);
  header.format = {get<uint64_t>(at + 16), get<int64_t>(at + 40), get<uint16_t>(at + 4)};
  header.capacity = get<uint64_t>(at + 24);
  if (header.format.version == kBlockFormatVersion)
    header.format.slots_at = static_cast<uint32_t>(header.capacity);
  header.boot = get<uint64_t>(at + 32);
  header.earlier = {get<uint64_t>(at + 48), 0, get<uint16_t>(at + 6)};
  return SegmentVerdict::good;
}

void write_batch_header(char* out, const BatchHeader& header, const SegmentFormat& format,
                        uint64_t offset) {
  put(out, batch_magic(format));
  put(out + 4, header.number);
  put(out + 8, header.count);
  put(out + 12, header.length);
  put(out + 16, header.last_seq);
  put(out + 24, header.stream);
  put(out + 28, header.synced);
  put(out + 32, bound_checksum(bytes_of({out, 32}), format.key, offset));
}

std::optional<BatchHeader> read_batch_header(Bytes bytes, const SegmentFormat& format,
                                             uint64_t offset) {
  const std::byte* const at = bytes.data();
  if (bytes.size() < kBatchHeader || get<uint32_t>(at) != batch_magic(format)) return {};
  if (get<uint64_t>(at + 32) != bound_checksum(bytes.first(32), format.key, offset)) return {};
  BatchHeader header;
  header.number = get<uint32_t>(at + 4);
  header.count = get<uint32_t>(at + 8);
  header.length = get<uint32_t>(at + 12);
  header.last_seq = get<uint64_t>(at + 16);
  header.stream = get<uint32_t>(at + 24);
  header.synced = get<uint32_t>(at + 28);
  return header;
}

size_t next_header(Bytes bytes, const SegmentFormat& format) {
  const std::string_view text(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  const size_t found = std::min(text.find(first_byte(format)), text.size());
  // A payload may repeat the tag. No header begins with kSmallestRecord tags, so the search skips a longer run.
  const size_t run =
      std::min(text.find_first_not_of(first_byte(format), found), text.size()) - found;
  return found + run - std::min<size_t>(run, kSmallestRecord);
}

std::optional<ParsedRecord> read_record(Bytes bytes, const SegmentFormat& format, uint64_t offset,
                                        bool verify) {
  return format.version == 1 ? format1::read_record(bytes, format.key, offset, verify)
                             : format2::read_record(bytes, format, offset, verify);
}

std::optional<ParsedRecord> read_record_but_for_a_bit(Bytes bytes, const SegmentFormat& format,
                                                      uint64_t offset, std::string& mended) {
  if (!mend_header(bytes, format, offset, mended)) return {};
  auto parsed = read_record(bytes_of(mended), format, offset);
  if (parsed->record.kind == RecordKind::message) {
    parsed->record = bare(parsed->record);
    parsed->record.group_first = parsed->record.group_last = 0;
    parsed->body_good = false;
    return parsed;
  }
  const size_t end = to_size(std::min<uint64_t>(bytes.size(), parsed->end));
  if (end > mended.size())
    mended.append(reinterpret_cast<const char*>(bytes.data()) + mended.size(), end - mended.size());
  return read_record(bytes_of(mended), format, offset);
}

std::optional<ParsedRecord> read_body_but_for_a_bit(Bytes bytes, const SegmentFormat& format,
                                                    uint64_t offset, std::string& mended) {
  if (bytes.size() > 8U << 10) return {};
  mended.assign(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  for (size_t bit = 0; bit < 8 * mended.size(); ++bit) {
    char& flipped = mended[bit / 8];
    flipped = static_cast<char>(flipped ^ 1 << bit % 8);
    if (auto parsed = read_record(bytes_of(mended), format, offset); parsed && parsed->body_good)
      return parsed;
    flipped = static_cast<char>(flipped ^ 1 << bit % 8);
  }
  return {};
}

std::optional<Erasure> erasure_of(Bytes bytes, const SegmentFormat& format, uint64_t offset,
                                  uint32_t counted) {
  std::string mended;
  if (!read_record(bytes, format, offset)) {
    if (mend_header(bytes, format, offset, mended))
      bytes = bytes_of(mended);
    else if (!has_only_a_bad_body(bytes, format, offset, counted))
      return {};
  }
  return format.version == 1 ? format1::erasure_of(bytes, offset)
                             : format2::erasure_of(bytes, format, offset);
}

}  // namespace pipit::js::store

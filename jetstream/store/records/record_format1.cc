// Reads the records of format 1, which earlier releases wrote. A record begins at a multiple of 8:
//
//    0 "PREC"                                          40 time
//    4 size with this header, without the padding      48 the sequence that it evicts
//    8 checksum of the rest of the header              56 stream
//   16 checksum of the body                            60 number of its batch
//   24 sequence                                        64 kind, 65 flags, 66 size of the subject
//   32 last sequence of the stream before              68 counted bytes
//
// The body follows at 72: the fields of the flags, in the order of their values, then subject, headers and payload.
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>
#include <type_traits>

#include "jetstream/store/records/record.h"
#include "jetstream/store/records/record_formats.h"
#include "pipit/result.h"

namespace pipit::js::store::format1 {
namespace {

constexpr uint32_t kRecordMagic = 0x43455250;  // "PREC"

constexpr uint8_t kErases = 1;
constexpr uint8_t kExpires = 2;   // 8 bytes
constexpr uint8_t kId = 4;        // 16 bytes: the high and the low half of its hash
constexpr uint8_t kGroup = 8;     // 16 bytes: its first and last sequence
constexpr uint8_t kHeaders = 16;  // 4 bytes: their size
constexpr uint8_t kPacked = 32;   // the size before compression follows from the counted bytes

constexpr uint32_t fields_size(uint8_t flags) {
  return ((flags & kExpires) != 0 ? 8U : 0U) + ((flags & kId) != 0 ? 16U : 0U) +
         ((flags & kGroup) != 0 ? 16U : 0U) + ((flags & kHeaders) != 0 ? 4U : 0U);
}
static_assert(kRecordHeader + fields_size(0xff) + 7 <= kMostAroundRecord);

uint8_t flags_of(const Record& record) {
  return static_cast<uint8_t>(
      (record.erases ? kErases : 0) | (record.expires_ns != 0 ? kExpires : 0) |
      (record.id ? kId : 0) | (record.group_last != 0 ? kGroup : 0) |
      (record.headers_size() > 0 ? kHeaders : 0) | (record.packed_total != 0 ? kPacked : 0));
}

uint64_t header_checksum(const char* header, uint64_t key, uint64_t offset) {
  std::array<char, kRecordHeader - 8> covered;
  std::memcpy(covered.data(), header, 8);
  std::memcpy(covered.data() + 8, header + 16, kRecordHeader - 16);
  return bound_checksum(std::as_bytes(std::span(covered)), key, offset);
}

// Fills in the rest of `parsed` from the whole record at `at`. False: the body contradicts the header.
bool read_body(const char* at, ParsedRecord& parsed) {
  Record& record = parsed.record;
  const auto flags = get<uint8_t>(at + 65);
  const char* body = at + kRecordHeader;
  const auto field = [&body](auto& value) {
    value = get<std::remove_reference_t<decltype(value)>>(body);
    body += sizeof value;
  };
  if ((flags & kExpires) != 0) field(record.expires_ns);
  if ((flags & kId) != 0) field(record.id.high), field(record.id.low);
  if ((flags & kGroup) != 0) field(record.group_first), field(record.group_last);
  uint32_t headers = 0;
  if ((flags & kHeaders) != 0) field(headers);
  const auto subject = get<uint16_t>(at + 66);
  record.subject = {body, subject};
  body += subject;
  const auto rest = static_cast<uint32_t>(at + get<uint32_t>(at + 4) - body);
  if ((flags & kPacked) != 0) {
    const uint32_t around = 30U + subject + (headers > 0 ? 4 : 0);
    record.packed = {body, rest};
    record.packed_headers = headers;
    record.packed_total = parsed.counted - around;
    if (parsed.counted <= around || record.packed_total > kMaxRecord ||
        headers > record.packed_total)
      return false;
  } else {
    if (headers > rest) return false;
    record.headers = {body, headers};
    record.payload = {body + headers, rest - headers};
  }
  return flags_of(record) == flags && record.counted() == parsed.counted;
}

}  // namespace

std::optional<ParsedRecord> read_record(Bytes bytes, uint64_t key, uint64_t offset, bool verify) {
  const auto* const at = reinterpret_cast<const char*>(bytes.data());
  if (bytes.size() < kRecordHeader || get<uint32_t>(at) != kRecordMagic) return {};
  if (verify && get<uint64_t>(at + 8) != header_checksum(at, key, offset)) return {};
  const auto size = get<uint32_t>(at + 4);
  const auto kind = static_cast<RecordKind>(get<uint8_t>(at + 64));
  const auto flags = get<uint8_t>(at + 65);
  // Invalid fields with a valid checksum are forged. Without `verify` they may be corruption.
  if (size < kRecordHeader + fields_size(flags) + get<uint16_t>(at + 66) || size > kMaxRecord ||
      kind < RecordKind::message || kind > RecordKind::skip)
    return {};
  ParsedRecord parsed;
  Record& record = parsed.record;
  record.kind = kind;
  record.erases = (flags & kErases) != 0;
  record.seq = get<uint64_t>(at + 24);
  record.prev_seq = get<uint64_t>(at + 32);
  record.ts_ns = get<int64_t>(at + 40);
  record.evicts = get<uint64_t>(at + 48);
  record.stream = get<uint32_t>(at + 56);
  record.batch = get<uint32_t>(at + 60);
  parsed.end = aligned(size);
  parsed.counted = get<uint32_t>(at + 68);
  if (size > bytes.size()) return parsed;
  const Bytes body = bytes.first(size).subspan(kRecordHeader);
  if (verify && get<uint64_t>(at + 16) != checksum(body)) return parsed;
  parsed.body_good = read_body(at, parsed);
  if (!parsed.body_good) record = bare(record);
  return parsed;
}

Erasure erasure_of(Bytes bytes, uint64_t offset) {
  PIPIT_ASSERT(bytes.size() >= kRecordHeader);
  return {.body_at = offset + kRecordHeader,
          .body_size = get<uint32_t>(bytes.data() + 4) - kRecordHeader};
}

}  // namespace pipit::js::store::format1

// The two layouts of a record. record.cc chooses between them by the version of the segment; record.h has the contracts.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>

#include "jetstream/store/records/record.h"

namespace pipit::js::store {

// Returns a checksum that also covers the segment's key and the offset.
uint64_t bound_checksum(Bytes bytes, uint64_t key, uint64_t offset);

namespace format1 {

constexpr uint32_t kRecordHeader = 72;
constexpr char kFirstByte = 'P';  // of batches and records

std::optional<ParsedRecord> read_record(Bytes bytes, uint64_t key, uint64_t offset, bool verify);
// `bytes` begins with a header that read_record() accepts, at least without `verify`.
Erasure erasure_of(Bytes bytes, uint64_t offset);

}  // namespace format1

namespace format2 {

// Times are stored as differences, with wraparound.
constexpr int64_t distance(int64_t from, int64_t to) {
  return static_cast<int64_t>(static_cast<uint64_t>(to) - static_cast<uint64_t>(from));
}
constexpr int64_t moved(int64_t from, int64_t by) {
  return static_cast<int64_t>(static_cast<uint64_t>(from) + static_cast<uint64_t>(by));
}

// The first byte of batches and records. It depends on the key, so a search for headers seldom
// stops in text, in a reused file's old records, or in a crafted payload.
constexpr char first_byte(uint64_t key) { return static_cast<char>(0x81 + key % 126); }

std::optional<ParsedRecord> read_record(Bytes bytes, const SegmentFormat& format, uint64_t offset,
                                        bool verify);
// `bytes` begins with a header that read_record() accepts, at least without `verify`.
Erasure erasure_of(Bytes bytes, const SegmentFormat& format, uint64_t offset);

}  // namespace format2

}  // namespace pipit::js::store

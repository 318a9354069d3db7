// What the readers and the writers of an index file have to agree on. docs/STORE_FORMAT.md describes the format.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>

#include "jetstream/store/index.h"
#include "jetstream/store/record.h"

namespace pipit::js::store {

inline constexpr size_t kIndexBlock = 4096;
inline constexpr size_t kIndexPayload = 4080;        // then 8 unused bytes and the checksum
inline constexpr uint32_t kIndexMagic = 0x58444950;  // "PIDX"
inline constexpr uint32_t kIndexVersion = 3;

struct IndexHeader {
  uint32_t magic = kIndexMagic;
  uint32_t version = kIndexVersion;
  uint64_t data_end = 0;
  uint32_t parts = 0;
  uint32_t content = 0;  // a checksum of all that follows
};
static_assert(sizeof(IndexHeader) == 24);

// The sizes and offsets of the tables of one stream.
struct IndexPart {
  uint32_t stream, entries, subjects, ids, expiries, first_fence;
  uint64_t entries_at, rows_at, ids_at, expiries_at, order_at, texts_at;
  uint64_t texts_size;
};
static_assert(sizeof(IndexPart) == 80);

// A row in the file. It repeats where the newest message is, so that a lookup need not read the block of that entry.
struct StoredRow {
  SubjectRow row;
  uint64_t seq = 0;
  uint32_t offset = 0, bytes = 0;
};
inline constexpr uint32_t kRowsInBlock = kIndexPayload / sizeof(StoredRow);
static_assert(sizeof(StoredRow) == 40 && kIndexPayload % sizeof(StoredRow) == 0);

inline uint32_t fences_for(uint32_t subjects) {
  return static_cast<uint32_t>((uint64_t{subjects} + kRowsInBlock - 1) / kRowsInBlock);
}

// How many rows fit into the first `blocks` blocks of a table that begins at the offset `rows_at`.
inline uint64_t rows_in_blocks(uint64_t rows_at, uint64_t blocks) {
  return blocks == 0 ? 0 : blocks * kRowsInBlock - rows_at % kIndexPayload / sizeof(StoredRow);
}

// The order of the ids. The newest row of an id is its last.
inline bool by_id(const IdRow& a, const IdRow& b) {
  if (a.id.high != b.id.high) return a.id.high < b.id.high;
  if (a.id.low != b.id.low) return a.id.low < b.id.low;
  return a.seq < b.seq;
}

// An index that is made again after erasures differs from the first one, and a power cut may leave blocks of both in the
// file. `content` tells them apart.
inline uint64_t block_checksum(const void* bytes, uint64_t key, uint32_t number, uint32_t content) {
  const uint64_t place[2] = {key, uint64_t{content} << 32 | number};
  return checksum({static_cast<const std::byte*>(bytes), kIndexPayload},
                  checksum(std::as_bytes(std::span(place))));
}

}  // namespace pipit::js::store

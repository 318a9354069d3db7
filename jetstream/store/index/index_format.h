// Definitions that index readers and writers share. docs/STORE_FORMAT.md describes the format.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "jetstream/store/index/index.h"
#include "jetstream/store/records/record.h"

namespace pipit::js::store {

inline constexpr size_t kIndexBlock = 4096;
inline constexpr size_t kIndexPayload = 4080;        // then 8 unused bytes and the checksum
inline constexpr uint32_t kIndexMagic = 0x58444950;  // "PIDX"
inline constexpr uint32_t kIndexVersion = 4;

struct IndexHeader {
  uint32_t magic = kIndexMagic;
  uint32_t version = kIndexVersion;
  uint64_t data_end = 0;
  uint32_t parts = 0;
  uint32_t content = 0;  // a checksum of all that follows
};
static_assert(sizeof(IndexHeader) == 24);

// The tables of a part, in their order in the file.
enum IndexTable : uint8_t { kEntries, kRows, kIds, kExpiries, kOrder, kTexts };

// The sizes and offsets of the tables of one stream.
struct IndexPart {
  uint32_t stream, entries, subjects, ids, expiries, first_fence;
  std::array<uint64_t, kTexts + 1> tables_at;
  uint64_t texts_size;
  // Versions 2 and 3 end here.
  uint64_t first_seq;  // the tables store sequences as distances from it
  // The common prefix of all subjects, which the table of texts omits.
  std::array<char, 23> prefix_bytes;
  uint8_t prefix_size;

  std::string_view prefix() const { return {prefix_bytes.data(), prefix_size}; }
  // Returns the number of items, or of bytes for the table of texts.
  uint64_t count(IndexTable table) const {
    return std::array<uint64_t, kTexts + 1>{
        entries, subjects, ids, expiries, subjects, texts_size}[table];
  }
  // Counts a new subject, and shortens the common prefix to match it.
  void add_subject(std::string_view text);
};
static_assert(sizeof(IndexPart) == 112);

// A row in the file. It repeats where the newest message is, so that a lookup need not read the block of that entry.
// `text_at` and `text_size` are those of the subject without the prefix.
struct StoredRow {
  SubjectRow row;
  uint64_t seq = 0;
  uint32_t offset = 0, bytes = 0;
};
static_assert(sizeof(StoredRow) == 40);

// The numbers that the file stores for an item. They are chosen so that they differ little between items.
using Columns = std::array<uint64_t, 8>;
// `item` is the raw IndexEntry, StoredRow, IdRow, ExpiryRow or row number that has this number in its table.
Columns columns_of(IndexTable table, std::string_view item, const IndexPart& part, uint32_t number);
void set_item(IndexEntry& item, const Columns& columns, const IndexPart& part, uint32_t number);
void set_item(StoredRow& item, const Columns& columns, const IndexPart& part, uint32_t number);
void set_item(IdRow& item, const Columns& columns, const IndexPart& part, uint32_t number);
void set_item(ExpiryRow& item, const Columns& columns, const IndexPart& part, uint32_t number);
void set_item(uint32_t& item, const Columns& columns, const IndexPart& part, uint32_t number);

// How a file stores the items of a table: of each column, the lowest `bits` of its distance from `bases`, one after another.
// All items have the same size, so a reader finds one by its number.
struct TableLayout {
  static constexpr size_t kMostBytes = 68;  // of an item
  static constexpr size_t kSlack = 9;  // bytes after an item that pack() and unpack() may touch

  Columns bases;
  std::array<uint8_t, 8> bits;
  uint64_t item_bytes;

  // Returns the smallest layout for values in this range, compared as signed numbers.
  static TableLayout between(const Columns& least, const Columns& most);
  bool is_valid() const;
  void pack(const Columns& columns, char* zeros) const;
  Columns unpack(const std::byte* item) const;
  uint64_t first_column(const std::byte* item) const {
    return bits[0] == 0 ? bases[0]
                        : bases[0] + (get<uint64_t>(item) & ~uint64_t{0} >> (64 - bits[0]));
  }
};

// Follows the header, from index version 4 on.
struct IndexLayout {
  std::array<TableLayout, kTexts> tables;
  uint64_t fences_at;
};
static_assert(sizeof(IndexLayout) == 408);

// The size of a row divides kIndexPayload, and the table begins at a multiple of it. So no row lies in two blocks.
inline uint32_t fences_for(uint32_t subjects, uint64_t row_bytes) {
  const uint64_t in_block = kIndexPayload / row_bytes;
  return static_cast<uint32_t>((subjects + in_block - 1) / in_block);
}

// How many rows fit into the first `blocks` blocks of a table that begins at the offset `rows_at`.
inline uint64_t rows_in_blocks(uint64_t rows_at, uint64_t row_bytes, uint64_t blocks) {
  return blocks == 0 ? 0 : (blocks * kIndexPayload - rows_at % kIndexPayload) / row_bytes;
}

// Sorts id rows so that the newest row of each id comes last.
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

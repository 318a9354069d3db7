#include "jetstream/store/index/index_format.h"

#include <algorithm>
#include <bit>
#include <numeric>

namespace pipit::js::store {
namespace {

uint32_t narrow(uint64_t column) { return static_cast<uint32_t>(column); }

}  // namespace

void IndexPart::add_subject(std::string_view text) {
  if (subjects == 0)
    prefix_size = static_cast<uint8_t>(text.copy(prefix_bytes.data(), prefix_bytes.size()));
  const std::string_view known = prefix();
  const auto common = static_cast<uint8_t>(std::ranges::mismatch(known, text).in1 - known.begin());
  std::fill(prefix_bytes.begin() + common, prefix_bytes.end(), '\0');
  texts_size += uint64_t{subjects++} * (known.size() - common) + text.size() - common;
  prefix_size = common;
}

Columns columns_of(IndexTable table, std::string_view item, const IndexPart& part,
                   uint32_t number) {
  switch (table) {
    case kEntries: {
      const auto entry = get<IndexEntry>(item.data());
      return {entry.seq - part.first_seq - number,
              static_cast<uint64_t>(entry.ts_ns),
              entry.offset,
              entry.ageless,
              entry.bytes,
              entry.subject + 1U,  // kNone is 0
              entry.prev == kNone ? 0 : number - entry.prev};
    }
    case kRows: {
      const auto [row, seq, offset, bytes] = get<StoredRow>(item.data());
      return {row.hash,    row.last,      row.count,
              row.text_at, row.text_size, seq - part.first_seq - row.last,
              offset,      bytes};
    }
    case kIds: {
      const auto row = get<IdRow>(item.data());
      return {row.id.high, row.id.low, row.seq - part.first_seq, static_cast<uint64_t>(row.ts_ns)};
    }
    case kExpiries: {
      const auto row = get<ExpiryRow>(item.data());
      return {static_cast<uint64_t>(row.expires_ns), row.entry};
    }
    default:
      return {get<uint32_t>(item.data())};
  }
}

void set_item(IndexEntry& item, const Columns& columns, const IndexPart& part, uint32_t number) {
  item = {.seq = columns[0] + part.first_seq + number,
          .ts_ns = static_cast<int64_t>(columns[1]),
          .offset = narrow(columns[2]) & 0x7fffffff,
          .ageless = narrow(columns[3]) & 1,
          .bytes = narrow(columns[4]),
          .subject = narrow(columns[5]) - 1,
          .prev = columns[6] == 0 ? kNone : number - narrow(columns[6])};
}

void set_item(StoredRow& item, const Columns& columns, const IndexPart& part, uint32_t /*number*/) {
  item = {
      {columns[0], narrow(columns[1]), narrow(columns[2]), narrow(columns[3]), narrow(columns[4])},
      columns[5] + part.first_seq + columns[1],
      narrow(columns[6]),
      narrow(columns[7])};
}

void set_item(IdRow& item, const Columns& columns, const IndexPart& part, uint32_t /*number*/) {
  item = {{columns[0], columns[1]}, columns[2] + part.first_seq, static_cast<int64_t>(columns[3])};
}

void set_item(ExpiryRow& item, const Columns& columns, const IndexPart& /*part*/,
              uint32_t /*number*/) {
  item = {static_cast<int64_t>(columns[0]), narrow(columns[1])};
}

void set_item(uint32_t& item, const Columns& columns, const IndexPart& /*part*/,
              uint32_t /*number*/) {
  item = narrow(columns[0]);
}

TableLayout TableLayout::between(const Columns& least, const Columns& most) {
  TableLayout layout{least, {}, 0};
  for (size_t i = 0; i < least.size(); ++i)
    layout.bits[i] = static_cast<uint8_t>(std::bit_width(most[i] - least[i]));
  layout.item_bytes =
      std::max(1U, (std::accumulate(layout.bits.begin(), layout.bits.end(), 7U)) / 8);
  return layout;
}

bool TableLayout::is_valid() const {
  return item_bytes > 0 && item_bytes <= kMostBytes && std::ranges::max(bits) <= 64 &&
         std::accumulate(bits.begin(), bits.end(), 0U) <= 8 * item_bytes;
}

void TableLayout::pack(const Columns& columns, char* zeros) const {
  unsigned bit = 0;
  for (size_t i = 0; i < columns.size(); bit += bits[i++]) {
    if (bits[i] == 0) continue;
    const uint64_t value = columns[i] - bases[i];
    char* const at = zeros + bit / 8;
    const unsigned shift = bit % 8;
    put(at, get<uint8_t>(at) | value << shift);
    if (shift + bits[i] > 64) at[8] = static_cast<char>(value >> (64 - shift));
  }
}

Columns TableLayout::unpack(const std::byte* item) const {
  Columns columns = bases;
  unsigned bit = 0;
  for (size_t i = 0; i < columns.size(); bit += bits[i++]) {
    if (bits[i] == 0) continue;
    const std::byte* const at = item + bit / 8;
    const unsigned shift = bit % 8;
    uint64_t value = get<uint64_t>(at) >> shift;
    if (shift + bits[i] > 64) value |= uint64_t{get<uint8_t>(at + 8)} << (64 - shift);
    columns[i] += value & ~uint64_t{0} >> (64 - bits[i]);
  }
  return columns;
}

}  // namespace pipit::js::store

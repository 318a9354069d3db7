#include "jetstream/store/index_writer.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <numeric>
#include <utility>

#include "jetstream/store/file_window.h"
#include "jetstream/store/record.h"
#include "protocol/to_size.h"

namespace pipit::js::store {
namespace {

using ByteSink = std::function<void(std::string_view)>;

// Passes the blocks of an index file to `out`, a few at a time. `contents` passes the header and all that follows to its
// argument, and is called twice.
Result<void> make_blocks(uint64_t key, const std::function<Result<void>(const ByteSink&)>& contents,
                         const ByteSink& out) {
  XXH3_state_t state;
  XXH3_INITSTATE(&state);
  XXH3_64bits_reset(&state);
  size_t header = sizeof(IndexHeader);  // what is left of it
  PIPIT_TRY(contents([&](std::string_view bytes) {
    const size_t skipped = std::min(header, bytes.size());
    header -= skipped;
    XXH3_64bits_update(&state, bytes.data() + skipped, bytes.size() - skipped);
  }));
  const auto content = static_cast<uint32_t>(XXH3_64bits_digest(&state));

  std::string blocks;
  blocks.reserve(FileWindow::kBytes);
  size_t start = 0;  // of the block that is being filled
  uint32_t number = 0;
  const auto end_block = [&] {
    blocks.resize(start + kIndexBlock);
    char* const block = blocks.data() + start;
    if (number == 0) put(block + offsetof(IndexHeader, content), content);
    put(block + kIndexBlock - 8, block_checksum(block, key, number++, content));
    if (blocks.size() == FileWindow::kBytes) {
      out(blocks);
      blocks.clear();
    }
    start = blocks.size();
  };
  // After a failure, the incomplete block must not get a valid checksum.
  PIPIT_TRY(contents([&](std::string_view bytes) {
    while (!bytes.empty()) {
      const size_t count = std::min(bytes.size(), start + kIndexPayload - blocks.size());
      blocks.append(bytes.substr(0, count));
      bytes.remove_prefix(count);
      if (blocks.size() == start + kIndexPayload) end_block();
    }
  }));
  if (blocks.size() > start || number == 0) end_block();
  out(blocks);
  return {};
}

Result<void> make_index(uint64_t key, const IndexHead& head, const IndexTables& tables,
                        const ByteSink& out) {
  const auto contents = [&](const ByteSink& sink) -> Result<void> {
    uint64_t at = 0;
    const TableSink pass = [&](uint64_t table_at, std::string_view bytes) {
      constexpr std::array<char, sizeof(StoredRow)> kZeros{};
      while (at < table_at) {
        const size_t count = to_size(std::min<uint64_t>(table_at - at, kZeros.size()));
        sink({kZeros.data(), count});
        at += count;
      }
      sink(bytes);
      at += bytes.size();
    };
    pass(0, raw_bytes(IndexHeader{.data_end = head.data_end,
                                  .parts = static_cast<uint32_t>(head.parts.size())}));
    for (const IndexPart& part : head.parts) pass(0, raw_bytes(part));
    for (const uint32_t fence : head.fences) pass(0, raw_bytes(fence));
    PIPIT_TRY(tables(pass));
    pass(head.end, "");
    return {};
  };
  return make_blocks(key, contents, out);
}

std::vector<IndexPart> count_parts(const IndexedParts& parts) {
  std::vector<IndexPart> counted;
  counted.reserve(parts.size());
  for (const auto& [stream, index] : parts) {
    IndexPart& part = counted.emplace_back();
    part.stream = stream;
    part.entries = index->size();
    part.subjects = index->subjects();
    part.ids = index->ids();
    part.expiries = static_cast<uint32_t>(index->expiries().size());
    part.texts_size = index->texts().size();
  }
  return counted;
}

// The tables of indexes that are in memory. It sorts numbers of rows, and copies nothing.
class LiveTables {
 public:
  LiveTables(uint64_t data_end, const IndexedParts& parts) : head(data_end, count_parts(parts)) {
    parts_.reserve(parts.size());
    for (const auto& [stream, index] : parts) {
      Sorted& sorted = parts_.emplace_back();
      sorted.index = index;
      sorted.part = &head.parts[parts_.size() - 1];
      sort(sorted);
      for (uint32_t row = 0; row < index->subjects(); ++row)
        head.note_row(*sorted.part, sorted.place[row], index->rows()[row].hash);
    }
  }

  Result<void> operator()(const TableSink& pass) const {
    for (const Sorted& sorted : parts_) {
      const LiveIndex& index = *sorted.index;
      const IndexPart& part = *sorted.part;
      for (IndexEntry entry : index.entries()) {
        if (entry.subject != kNone) entry.subject = sorted.place[entry.subject];
        pass(part.entries_at, raw_bytes(entry));
      }
      for (const uint32_t row : sorted.by_hash) {
        const IndexEntry& newest = index.entries()[index.rows()[row].last];
        const StoredRow stored{index.rows()[row], newest.seq, newest.offset, newest.bytes};
        pass(part.rows_at, raw_bytes(stored));
      }
      for (const uint32_t row : sorted.ids) pass(part.ids_at, raw_bytes(index.id_rows()[row]));
      for (const ExpiryRow& expiry : index.expiries()) pass(part.expiries_at, raw_bytes(expiry));
      for (const uint32_t row : sorted.by_text) pass(part.order_at, raw_bytes(sorted.place[row]));
      pass(part.texts_at, index.texts());
    }
    return {};
  }

  IndexHead head;

 private:
  struct Sorted {
    const LiveIndex* index = nullptr;
    const IndexPart* part = nullptr;
    std::vector<uint32_t> by_hash, by_text, ids;  // numbers of rows in `index`
    std::vector<uint32_t> place;                  // of each subject row in the file
  };

  static std::vector<uint32_t> numbers(uint32_t count) {
    std::vector<uint32_t> all(count);
    std::iota(all.begin(), all.end(), 0);
    return all;
  }

  static void sort(Sorted& sorted) {
    const LiveIndex& index = *sorted.index;
    const auto& rows = index.rows();
    // Rows go by hash, so that a subject is found by bisection; entries name rows by position.
    sorted.by_hash = sorted.by_text = sorted.place = numbers(index.subjects());
    std::sort(sorted.by_hash.begin(), sorted.by_hash.end(), [&rows](uint32_t a, uint32_t b) {
      return rows[a].hash != rows[b].hash ? rows[a].hash < rows[b].hash : a < b;
    });
    for (uint32_t i = 0; i < index.subjects(); ++i) sorted.place[sorted.by_hash[i]] = i;
    const auto text = [&](uint32_t row) {
      return std::string_view(index.texts()).substr(rows[row].text_at, rows[row].text_size);
    };
    std::sort(sorted.by_text.begin(), sorted.by_text.end(),
              [&text](uint32_t a, uint32_t b) { return text(a) < text(b); });
    sorted.ids = numbers(index.ids());
    std::sort(sorted.ids.begin(), sorted.ids.end(),
              [&ids = index.id_rows()](uint32_t a, uint32_t b) { return by_id(ids[a], ids[b]); });
  }

  std::vector<Sorted> parts_;
};

}  // namespace

IndexHead::IndexHead(uint64_t segment_end, std::vector<IndexPart> counted)
    : data_end(segment_end), parts(std::move(counted)) {
  uint32_t fence = 0;
  for (IndexPart& part : parts) {
    part.first_fence = fence;
    fence += fences_for(part.subjects);
  }
  fences.resize(fence);
  end = sizeof(IndexHeader) + parts.size() * sizeof(IndexPart) + uint64_t{fence} * sizeof(uint32_t);
  for (IndexPart& part : parts) {
    part.entries_at = aligned(end);
    // At a multiple of their size, so that no row lies in two blocks.
    const uint64_t entries_end = part.entries_at + uint64_t{part.entries} * sizeof(IndexEntry);
    part.rows_at = (entries_end + sizeof(StoredRow) - 1) / sizeof(StoredRow) * sizeof(StoredRow);
    part.ids_at = part.rows_at + uint64_t{part.subjects} * sizeof(StoredRow);
    part.expiries_at = part.ids_at + uint64_t{part.ids} * sizeof(IdRow);
    part.order_at = part.expiries_at + uint64_t{part.expiries} * sizeof(ExpiryRow);
    part.texts_at = part.order_at + uint64_t{part.subjects} * sizeof(uint32_t);
    end = part.texts_at + part.texts_size;
  }
}

// The rows may reach into one block more than there are fences. That block needs none.
void IndexHead::note_row(const IndexPart& part, uint32_t row, uint64_t hash) {
  const uint64_t block = (part.rows_at % kIndexPayload / sizeof(StoredRow) + row) / kRowsInBlock;
  if (block >= fences_for(part.subjects)) return;
  uint32_t& fence = fences[to_size(part.first_fence + block)];
  fence = std::max(fence, static_cast<uint32_t>(hash >> 32));
}

Result<void> write_index_file(File& file, uint64_t key, const IndexHead& head,
                              const IndexTables& tables) {
  PIPIT_TRY(file.truncate(0));
  Result<void> written;
  uint64_t offset = 0;
  PIPIT_TRY(make_index(key, head, tables, [&](std::string_view blocks) {
    if (written) written = write_all(file, bytes_of(blocks), offset);
    offset += blocks.size();
  }));
  return written;
}

Result<void> write_index_file(File& file, uint64_t key, uint64_t data_end,
                              const IndexedParts& parts) {
  const LiveTables tables(data_end, parts);
  return write_index_file(file, key, tables.head, std::cref(tables));
}

std::string encode_index(uint64_t key, uint64_t data_end, const IndexedParts& parts) {
  const LiveTables tables(data_end, parts);
  std::string out;
  (void)make_index(key, tables.head, std::cref(tables),
                   [&out](std::string_view blocks) { out += blocks; });
  return out;
}

std::string frame_index(uint64_t key, std::string_view plain) {
  const auto contents = [plain](const ByteSink& sink) {
    sink(plain);
    return Result<void>();
  };
  std::string out;
  (void)make_blocks(key, contents, [&out](std::string_view blocks) { out += blocks; });
  return out;
}

}  // namespace pipit::js::store

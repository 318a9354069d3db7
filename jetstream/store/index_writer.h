// Writes index files: their layout, their blocks, and the tables of indexes that are in memory.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/store/index.h"
#include "jetstream/store/index_format.h"
#include "jetstream/store/vfs.h"
#include "pipit/result.h"

namespace pipit::js::store {

// All that comes before the tables in an index file.
struct IndexHead {
  // `counted` is sorted by stream, and has the counts and `texts_size`. This sets the offsets; note_row() sets the fences.
  IndexHead(uint64_t segment_end, std::vector<IndexPart> counted);
  // To be called for each row, in any order.
  void note_row(const IndexPart& part, uint32_t row, uint64_t hash);

  uint64_t data_end;
  std::vector<IndexPart> parts;
  std::vector<uint32_t> fences;
  uint64_t end = 0;  // of the last table
};

// Takes the bytes of the tables in their order. It fills the gap before `table_at`, if there is one, with zeros.
using TableSink = std::function<void(uint64_t table_at, std::string_view bytes)>;
// Passes all tables to the sink. It is called twice, because the checksum of each block depends on the whole contents.
using IndexTables = std::function<Result<void>(const TableSink&)>;

template <class T>
std::string_view raw_bytes(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

// Replaces the contents of `file`.
Result<void> write_index_file(File& file, uint64_t key, const IndexHead& head,
                              const IndexTables& tables);

using IndexedParts = std::map<uint32_t, const LiveIndex*>;  // by stream

// The same for these parts of a segment. It needs 12 bytes of memory for each subject and 4 for each id.
Result<void> write_index_file(File& file, uint64_t key, uint64_t data_end,
                              const IndexedParts& parts);
// The same bytes in memory.
std::string encode_index(uint64_t key, uint64_t data_end, const IndexedParts& parts);

// The blocks of an index file whose joined contents are `plain`. The checksum in the header is filled in.
std::string frame_index(uint64_t key, std::string_view plain);

}  // namespace pipit::js::store

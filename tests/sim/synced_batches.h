// Finds the batches of the active segment that a later header or the mark calls synced. It reads only batch headers, so it does not
// depend on how recovery finds the end of the log.
#pragma once
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "jetstream/store/log/segment_files.h"
#include "jetstream/store/records/mark.h"
#include "jetstream/store/state/checkpoint.h"
#include "tests/sim/sim_vfs.h"

namespace pipit::sim {

struct SyncedBatches {
  std::string file;  // empty: the store has no active segment
  uint64_t key = 0;
  uint32_t number = 0;        // of the last one
  uint64_t end = UINT64_MAX;  // its end; the highest offset if its header is damaged
};

inline SyncedBatches find_synced_batches(SimVfs& disk) {
  namespace store = js::store;
  store::State state(nullptr);
  if (!store::load_state(disk, state)) return {};
  const store::SegmentFormat& format = state.active().format;
  SyncedBatches known{store::SegmentFiles::data_name(state.active().id), format.key};
  if (const auto mark = store::load_mark(disk, format.key)) known.number = mark->number;
  const std::string& bytes = disk.bytes(known.file);
  std::map<uint32_t, uint64_t> ends{{0, store::kSegmentHeader}};
  for (size_t at = 0; (at = bytes.find("BAT", at + 1)) != std::string::npos;) {
    const size_t begin = at - 1;
    const auto header = read_batch_header(store::bytes_of(bytes).subspan(begin), format, begin);
    if (!header) continue;
    ends[header->number] = begin + header->length;
    known.number = std::max(known.number, header->synced);
  }
  if (ends.contains(known.number)) known.end = ends[known.number];
  return known;
}

}  // namespace pipit::sim

// Where the log ends in the active segment. The start and `pipit check` both ask here, so they agree. It changes no file.
//
// A batch is known to be synced if a later batch header or the mark says so. A power cut may leave any part of the later batches,
// so the log ends at the first hole or torn record that begins in one of them. Damage that begins earlier is corruption, and so is
// all damage while the machine has not restarted, except for a last batch that a kill has cut.
#pragma once
#include <cstdint>
#include <optional>

#include "jetstream/store/records/file_window.h"
#include "jetstream/store/records/mark.h"
#include "jetstream/store/records/segment_scan.h"
#include "jetstream/store/state/state.h"

namespace pipit::js::store {

struct LogEnd {
  // The file has its header and its full length. Neither a kill nor a power cut changes these.
  bool is_intact = false;
  bool may_follow_power_cut = false;  // it is intact, and the machine may have restarted
  bool is_torn = false;               // a power cut has left something after the end
  std::optional<CutBatch> cut;        // by a kill
  SegmentSurvey seen;                 // of the records before a torn end

  // After a scan has reached the end: true if its last batch is incomplete, and no crash explains that.
  bool lacks_records(const SegmentScan& scan) const {
    return !scan.whole_tail() && !cut && !(is_torn && scan.batch().number > seen.synced);
  }
};

// `bytes` covers the file of `active` up to its capacity; if the end is torn, it stops there afterwards. `boot` is Vfs::boot().
// Check `bytes.status()` before acting on the result.
LogEnd find_log_end(FileWindow& bytes, const Segment& active, const std::optional<SyncMark>& mark,
                    uint64_t boot, bool verify = true);

}  // namespace pipit::js::store

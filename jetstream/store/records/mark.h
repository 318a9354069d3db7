// SyncMark: which batch of the active segment was synced last, in a small file of its own that is
// written after the sync and never synced itself. A process that dies leaves it in the kernel's
// cache with all else that it wrote: so of a last batch that is not whole it tells, until the
// machine is started again, whether a kill cut it, or damage struck what was acknowledged. After a
// power cut it may be older than what it stands for, never newer.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/store/vfs.h"

namespace pipit::js::store {

struct SyncMark {
  static constexpr const char* kName = "mark";
  static constexpr size_t kSize = 40;

  uint64_t key = 0;       // of the segment
  uint32_t number = 0;    // of the batch; 0: the store was closed, the segment holds no record and
                          // never will
  uint32_t stream = 0;    // of the batch's last record
  uint64_t last_seq = 0;  // of the batch's last record
};

std::string encode_mark(const SyncMark& mark);
// Nothing: that is no mark.
std::optional<SyncMark> decode_mark(std::string_view bytes);
// Nothing also if it cannot be read, or is of another segment.
std::optional<SyncMark> load_mark(Vfs& vfs, uint64_t key);

}  // namespace pipit::js::store

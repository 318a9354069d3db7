// The changes that a front makes to its copies. They wait for the disk, so they are for the worker of the account's Manager.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "jetstream/manager.h"
#include "pipit/result.h"
#include "server/fronts/history/origin_info.h"

namespace pipit::fronts {

struct CopyState {
  uint64_t first_seq = 0, last_seq = 0;  // that pages can read
  uint64_t messages =
      0;  // up to the origin's last sequence; counted only if the origin has deleted some
  bool is_complete = false;
};

// Creates the copy of `origin`, or gives it the origin's limits, and deletes its messages before the origin's first one. The
// copy of another origin is deleted first. It is complete once it has reached `complete_at`. A stream of that name that is no
// copy stays as it is, and that is an error.
Result<CopyState> settle_copy(js::Manager& manager, const OriginInfo& origin,
                              const std::string& hub_api, uint64_t complete_at);
// Does nothing unless the copy is of the origin that was created at `created_ns`.
Result<void> delete_from_copy(js::Manager& manager, const std::string& name, int64_t created_ns,
                              const SequenceRanges& ranges);
// Does nothing if the stream is no copy.
Result<void> delete_copy(js::Manager& manager, const std::string& name);

}  // namespace pipit::fronts

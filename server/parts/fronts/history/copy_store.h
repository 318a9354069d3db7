// The changes that a front makes to its copies. They wait for the disk, so they are for the worker of the account's Manager.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "jetstream/follow/resumptions.h"
#include "jetstream/manager.h"
#include "pipit/result.h"
#include "server/parts/fronts/history/origin_info.h"

namespace pipit::fronts {

struct CopyState {
  js::store::StreamState stream;
  uint64_t committed_seq = 0;
  uint64_t messages = 0;  // up to the origin's last sequence
  bool is_complete = false;
  bool was_updated = false;  // the copy has just adopted changed settings of the origin
  std::optional<js::Resumptions::Unchecked> resumed;
};

// How a piece of the origin is compared.
struct PieceRules {
  uint64_t first_seq_before = 0;  // the copy's first sequence before the hub was queried
  uint64_t surplus = 0;           // messages that the copy is known to have too many
  int64_t now_ns = 0;             // Unix time; the copy need not have what has expired by then
  bool compares_times = false;    // this reads the messages of the copy
};

struct PieceFindings {
  uint64_t missing = 0;               // messages that the copy should have, and lacks
  uint64_t first_equal = UINT64_MAX;  // the first sequence at which both have the same time
  bool has_other_message = false;     // both have a sequence, with different times
};

// Creates the copy of `origin`, or gives it the origin's limits, and deletes its messages before the origin's first one,
// unless they are last values that await their replacements. The copy of another origin is deleted first. It is complete once it
// has reached `complete_at`. A stream of that name that is no copy stays as it is, and that is an error.
Result<CopyState> settle_copy(js::Manager& manager, const OriginInfo& origin,
                              const std::string& hub_api, uint64_t complete_at);
// Reduces `piece.deleted` to the ranges that the copy has not deleted yet. Returns the last range that the origin has deleted in
// the piece, or an empty one.
Result<js::store::SequenceRange> find_new_deletions(js::Manager& manager, const OriginInfo& origin,
                                                    OriginPiece& piece, const PieceRules& rules);
// Deletes `piece.deleted` from the copy, and compares the rest. Does nothing to the copy of another origin.
Result<PieceFindings> apply_piece(js::Manager& manager, const OriginInfo& origin,
                                  const OriginPiece& piece, const PieceRules& rules);
// Does nothing if the stream is not a copy.
Result<void> delete_copy(js::Manager& manager, const std::string& name);

}  // namespace pipit::fronts

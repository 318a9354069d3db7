// RecoveryCheck: holds what a store finds on its disk against a StoreModel of what was there when
// its last life ended, however that ended: what was acknowledged is there with its bytes, unless
// somebody deleted it; what is there was sent; what was deleted durably stays deleted; no sequence
// comes twice. After a mere kill, also one in the middle of a write, nothing is lost and the next
// sequence is the next. A flipped bit costs one message at most, which is told. A power cut
// alone is never taken for damage, and leaves a prefix of the records (prefix_check.h).
#pragma once
#include <string>

#include "jetstream/store/file/file_store.h"
#include "tests/sim/store_model.h"

namespace pipit::sim {

struct Ending {
  enum class How : uint8_t { cut, killed, closed };  // cut: the power went
  How how = How::closed;
  bool inside = false;               // killed in the middle of a write
  uint64_t flip_cost = 1;            // the most messages that the flipped bit may take
  bool flipped = false;              // then a bit was flipped, somewhere
  Ticket written = 0, durable = 0;   // of the life that ended
  bool has_unreported_sync = false;  // the mark on the disk is newer than the report of `written`
  // Nothing stands behind what was written but zeros, so what a kill cuts is always known.
  bool fresh_files = false;
  bool keeps_ids = true;     // of what was deleted
  bool lost_power = false;   // How::cut also stands for a kill after a fault
  bool lost_a_sync = false;  // in any life
  bool has_failed = false;   // a write of the life that ended
  bool sync_always = true;

  bool is_power_cut_alone() const { return lost_power && !flipped && !lost_a_sync; }
};

class RecoveryCheck {
 public:
  RecoveryCheck(js::store::FileStore& store, const StoreModel& known, const Ending& ending);

  // Empty: all holds. Else what does not.
  std::string run();
  // What is there now.
  StoreModel recovered;

 private:
  void fail(std::string what);
  void check_power_cut();
  void check_stream(StreamId id, const ModelStream& known);
  void read_messages(StreamId id, const ModelStream& known, ModelStream& stream);
  void check_message(const ModelStream& known, ModelStream& stream,
                     js::store::StoredMessage message);
  void check_missing(StreamId id, const ModelStream& known, const ModelStream& stream);
  void check_group(const ModelMessage& member, const ModelStream& known, const ModelStream& stream);
  bool is_lost(StreamId id, uint64_t seq) const;
  bool written_all(const ModelStream& stream) const;

  js::store::FileStore& store_;
  const StoreModel& known_;
  const Ending ending_;
  const bool whole_;   // what was written is there; else only what was durable
  const Ticket sure_;  // up to here
  bool taken_for_damage_ = false;
  uint64_t damaged_ = 0, lost_to_the_flip_ = 0;
  std::string fault_;
};

}  // namespace pipit::sim

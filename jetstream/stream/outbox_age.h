// OutboxAge: keeps steps of the clock out of the age of an outbox's messages. A device often learns the time just before its
// link comes up, and max_age would then delete all that it has collected.
//
// Timestamps stay as they are. For the messages that were stored before a step, this remembers by how much their timestamps
// are off, and writes that to an internal stream for the next start.
//
// Owned by the Stream, on its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <vector>

#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/expiry.h"
#include "jetstream/stream/js_clock.h"

namespace pipit::js {

class OutboxAge {
 public:
  // With more steps between its messages, the oldest messages expire late.
  static constexpr size_t kStepsMost = 256;

  // Loads the stored clock steps. `clock` outlives this object.
  OutboxAge(const StreamSetup& setup, JsClock& clock);
  // [start] True if the stream has messages from before a step, whose timestamps do not tell their age.
  static bool has_steps(const StreamSetup& setup) {
    const auto shifts = read(setup);
    return !shifts || !shifts.value().empty();
  }
  // Returns false if the stored steps could not be read yet; no message may expire until then.
  bool load(const StreamSetup& setup);

  // The date, after all steps up to it were noted. Each new message needs it as its timestamp.
  int64_t date_ns(const StreamSetup& setup);
  // Returns the timestamp correction for the stream's oldest messages.
  Expiry::Shift shift(const StreamSetup& setup) const;
  // Writes the steps unless the store has them. False: the store has refused, so call it again later.
  bool save(const StreamSetup& setup);

 private:
  using Shifts = std::vector<Expiry::Shift>;

  static Result<Shifts> read(const StreamSetup& setup);
  void note(const StreamSetup& setup, int64_t step_ns);

  JsClock& clock_;
  int64_t stepped_ns_;  // JsClock::stepped_ns() as of the latest note()
  Shifts shifts_;       // by their sequences
  bool is_loaded_ = false, has_changed_ = false;
  uint64_t saved_seq_ = 0;  // of the latest note of this run; a failing disk may take it back
};

}  // namespace pipit::js

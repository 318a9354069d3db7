// NewStream: fills a hidden stream from a backup, and collects its consumers until the restore is
// complete. Messages keep their sequences and timestamps; ids, TTLs and schedules are recovered
// from their headers. The stream has no limits meanwhile.
//
// The store marks the stream as unfinished, so that the next start deletes it. A single update of
// its settings then makes it visible, together with its consumers.
#pragma once
#include <cstdint>
#include <functional>
#include <vector>

#include "jetstream/config/settings.h"
#include "jetstream/schedule/schedules.h"
#include "jetstream/schedule/time_zones.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/transfer/restore_sink.h"

namespace pipit::js {

class NewStream final : public RestoreSink {
 public:
  // Waits briefly for the disk. Returns false if the restore has to stop.
  using Rest = std::function<bool()>;

  // `now_ns`: what has expired by then is left out. An import keeps what nats-server has stored, whatever the limits of the
  // server and the account are now.
  NewStream(SetupRef stream, const Settings& settings, int64_t now_ns, Rest rest);

  Result<void> message(const ArchivedMessage& message) override;
  Result<void> removed(store::SequenceRange range) override;
  Result<void> consumer(ArchivedConsumer consumer) override;
  void created(int64_t ts_ns) override { created_ns_ = ts_ns; }
  void moved() override { is_moved_ = true; }
  void ended(uint64_t last_seq, int64_t ts_ns) override { end_seq_ = last_seq, end_ns_ = ts_ns; }
  Result<void> reaches(uint64_t last_seq) override;

  const std::vector<ArchivedConsumer>& consumers() const { return consumers_; }
  // The last sequence written to the store, provided that no write has failed.
  uint64_t last_seq() const { return last_seq_; }
  int64_t created_ns() const { return created_ns_; }  // 0: not known
  bool is_moved() const { return is_moved_; }

 private:
  Result<void> wait_for_disk();

  const SetupRef stream_;
  TimeZones zones_;
  Schedules schedules_;
  const int64_t now_ns_;
  const Rest rest_;
  const bool is_import_;
  uint64_t last_seq_ = 0, end_seq_ = 0;
  int64_t created_ns_ = 0, end_ns_ = 0;
  bool is_moved_ = false;
  std::vector<ArchivedConsumer> consumers_;
};

}  // namespace pipit::js

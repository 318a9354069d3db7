// BanUpkeep: makes the hub's bucket hold what the table of Bans holds, and no more.
//
// It writes the entries that the bucket lacks: those from before `rooms`, and those that the hub has lost. It purges the
// entries that have expired. Every front does both, and both name the sequence that was read, so neither undoes a newer change.
//
// Use it on the front's reactor, outside of deliveries.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "server/auth/bans/bans.h"
#include "server/parts/fronts/bans/ban_bucket.h"
#include "server/parts/fronts/bans/ban_reader.h"

namespace pipit::fronts {

class BanUpkeep {
 public:
  BanUpkeep(std::string account, const Bans& bans, const BanBucket& bucket, BanReader& reader)
      : account_(std::move(account)), bans_(bans), bucket_(bucket), reader_(reader) {}

  // Begins the work that is due, unless some is running or the reader is not current. Returns how many entries the bucket must
  // have at least. It costs little if nothing has changed.
  size_t run();
  // Why the last write or purge has failed; empty: it has not.
  const std::string& fault() const { return fault_; }

 private:
  enum class Task : uint8_t { none, write, purge };

  Task task_for(const BanKey& key, const BanTable& table, int64_t now_ns) const;
  void plan(int64_t now_ns);
  void send_next();
  void on_answer(const BanKey& key, uint64_t seq, Task task, const Result<std::string>& answer);

  const std::string account_;
  const Bans& bans_;
  const BanBucket& bucket_;
  BanReader& reader_;

  std::vector<BanKey> planned_;
  size_t in_flight_ = 0;
  // The last plan holds until the reader's version changes, or this Unix time.
  uint64_t planned_version_ = 0;
  int64_t next_plan_ns_ = 0;
  size_t needed_ = 0;
  std::string fault_;
};

}  // namespace pipit::fronts

// Announcer: sends the local users of one account to the other fronts: each change, the lists that they ask for, and
// repetitions of the rooms' numbers. Lists and repetitions leave at about 10 MB a second, so that they do not fill the link.
//
// Used on the thread of its front.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/broker/endpoint.h"
#include "server/buffers/memory/ledger.h"
#include "server/parts/fronts/front.h"
#include "server/parts/fronts/presence/presence_note.h"
#include "server/parts/presence/room_table.h"

namespace pipit::presence {

class Announcer {
 public:
  // Further requests are dropped. Their senders repeat them.
  static constexpr size_t kMaxJobs = 65536;

  // Both outlive it.
  Announcer(fronts::Front& front, RoomTable& table);
  ~Announcer();
  Announcer(const Announcer&) = delete;

  // Not inside a delivery.
  void announce(const RoomTable::LocalChange& change);
  // These two send later. A request replaces an earlier one of the same front for the same subject.
  void answer(const PresenceNote& ask);
  void repeat_numbers();

 private:
  using JobKey =
      std::pair<std::string, std::string>;  // the asking run, empty for repetitions; the subject
  struct Job {
    uint64_t ask = 0, parts = 0;
    std::string previous_room = {};
  };

  void on_timer();
  // Sends the next room of the job. False: it is finished.
  bool step(const JobKey& key, Job& job);
  void send(std::string_view to, PresenceNote note);
  void resume();

  fronts::Front& front_;
  RoomTable& table_;
  const std::shared_ptr<MemoryOwner> owner_;
  MemoryCharge charge_;
  std::map<JobKey, Job> jobs_;
  JobKey last_key_;  // jobs take turns
  size_t sent_bytes_ = 0;
  int64_t next_ns_ = 0;
  MemberTimer<Announcer> timer_{*this, &Announcer::on_timer};
};

}  // namespace pipit::presence

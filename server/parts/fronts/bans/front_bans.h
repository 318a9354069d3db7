// FrontBans: the part of a front that shares bans and logouts, through a bucket of the hub (ban_bucket.h).
//
// A moderator's change is written to the hub, put in force here, and answered when the heartbeats of all living fronts confirm it,
// or after two seconds. The errors say what is known:
//
//   503   nothing was changed: the change was not sent, or the hub has refused it
//   504   it was sent, and the hub has not answered within five seconds; it may be stored later
//
// A write names the sequence of the entry that it replaces. If the hub has another one, the front reads that and writes again,
// but never after its answer. So the hub decides the order of changes, whatever the clocks say, and a late write undoes nothing.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "server/auth/bans/bans.h"
#include "server/parts/fronts/bans/ban_bucket.h"
#include "server/parts/fronts/bans/ban_reader.h"
#include "server/parts/fronts/bans/ban_upkeep.h"
#include "server/parts/fronts/front.h"

namespace pipit::fronts {

class FrontBans final : public Part {
 public:
  // `bans` outlives it.
  FrontBans(Front& front, Bans& bans);
  ~FrontBans() override;

  // Part
  void on_line() override;
  void on_front(const OtherFront&) override { advance_soon(); }
  void on_heartbeat(const OtherFront&) override { advance_soon(); }
  void on_tick() override { reader_.start(); }
  void report(FrontStatus& status) const override;

 private:
  enum class Step : uint8_t {
    waiting,     // for the reader, or for an earlier change of the same user
    looking_up,  // the entry that the hub has now
    sent,
    stored,  // the hub has it
    in_force,
  };
  struct Change {
    BanRequest request;
    int64_t deadline_ns = 0;  // monotonic
    Step step = Step::waiting;
    std::optional<BanBucket::Stored> looked_up = {};
    BanEntry entry = {};
    std::optional<BanReader::Revision> revision = {};  // the first revision with the entry
  };

  void accept(BanRequest request);
  void advance_soon();
  void advance();
  // These return true if the request can be answered.
  bool advance(uint64_t number, Change& change, bool is_first_of_user);
  bool send(uint64_t number, Change& change);
  bool confirm(Change& change) const;
  void look_up(uint64_t number, Change& change);
  void on_written(uint64_t number, const Result<std::string>& answer);
  size_t count_bans(const BanTable& table, int64_t now_ns) const;
  void on_progress();

  Front& front_;
  Bans& bans_;
  const BanBucket bucket_;
  BanReader reader_;
  BanUpkeep upkeep_;
  // The last of BanReader::readings() that upkeep_ has run for.
  uint64_t kept_reading_ = UINT64_MAX;

  std::map<uint64_t, Change> changes_;  // by number, in their order
  uint64_t last_change_ = 0;
  std::optional<size_t> ban_count_;  // includes bans in flight; counted once per advance()
  bool advances_soon_ = false;
  MemberTimer<FrontBans> timer_{*this, &FrontBans::advance};
};

}  // namespace pipit::fronts

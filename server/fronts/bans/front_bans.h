// FrontBans: the part of a front that shares bans and logouts, through a bucket of the hub (ban_bucket.h).
//
// A moderator's change is written to the hub, put in force here, and answered when the heartbeats of all living fronts confirm it,
// or after two seconds. The errors say what is known:
//
//   503   nothing was changed: the change was not sent, or the hub has refused it
//   504   it was sent, and the hub has not answered within five seconds; it may be stored later
//
// Nothing is sent again, or after its answer. A write that arrives late undoes no later change: see Ban::changed_ns.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "server/auth/bans/bans.h"
#include "server/fronts/bans/ban_bucket.h"
#include "server/fronts/bans/ban_reader.h"
#include "server/fronts/bans/ban_upkeep.h"
#include "server/fronts/front.h"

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
    waiting,  // for the reader, without which the user's current ban is not known
    sent,
    stored,  // the hub has it
    in_force,
  };
  struct Change {
    BanRequest request;
    int64_t deadline_ns = 0;  // monotonic
    Step step = Step::waiting;
    BanEntry entry = {};
    std::optional<BanReader::Revision> revision = {};  // from which on the bucket has the entry
  };

  void accept(BanRequest request);
  void advance_soon();
  void advance();
  // These return true if the request can be answered.
  bool advance(uint64_t number, Change& change);
  bool send(uint64_t number, Change& change);
  bool confirm(Change& change) const;
  void on_written(uint64_t number, const Result<std::string>& answer);
  size_t count_bans(const BanTable& table, int64_t now_ns) const;
  void forget_sent(const Change& change);
  void on_progress();

  Front& front_;
  Bans& bans_;
  const BanBucket bucket_;
  BanReader reader_;
  BanUpkeep upkeep_;
  uint64_t kept_reading_ =
      UINT64_MAX;  // the last of BanReader::readings() that upkeep_ has run for

  std::map<uint64_t, Change> changes_;  // by number, in their order
  uint64_t last_change_ = 0;
  // The latest ban or unban of each identity that is on its way, so that the next one can follow it.
  std::map<std::string, Ban> sent_;
  std::optional<size_t> ban_count_;  // with those of sent_; counted once in each advance()
  bool advances_soon_ = false;
  MemberTimer<FrontBans> timer_{*this, &FrontBans::advance};
};

}  // namespace pipit::fronts

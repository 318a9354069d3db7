// StreamCopy: keeps the copy of one stream equal to its origin at the hub. The mirror brings new messages. All else is found
// by a round, which begins with STREAM.INFO:
//
//   1. The copy is created, begun again, or given the origin's limits, and loses what precedes the origin's first message.
//   2. The counts up to the origin's last sequence are compared, as soon as the copy has reached it.
//   3. If they may differ, the hub lists its deleted messages, or a DeletionScan finds them.
//
// On the reactor of its front, which outlives it.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/fronts/front.h"
#include "server/fronts/history/copy_store.h"
#include "server/fronts/history/deletion_scan.h"
#include "server/fronts/history/origin_info.h"
#include "server/fronts/origins.h"

namespace pipit::fronts {

class StreamCopy {
 public:
  StreamCopy(Front& front, Origins& origins, std::string name);
  ~StreamCopy();
  StreamCopy(const StreamCopy&) = delete;

  // Begins a round now, or after the one that runs.
  void compare();
  // As those of Part.
  void on_line();
  void on_tick();
  void report(FrontStatus& status) const;

 private:
  // What it waits for ends with it.
  struct Round {
    OriginInfo origin;
    uint64_t last_seq_before = 0;  // of the copy, when the hub was asked
    int waits = 0;                 // for the copy to reach the origin's end
    bool has_deleted = false;
    int64_t active_ns = 0;
    std::shared_ptr<DeletionScan> scan;
  };

  void ask_hub(std::string_view body, std::function<void(OriginInfo)> then);
  // Runs `work` on the worker of JetStream, and `then` here, unless `work` fails or the round has ended.
  void on_worker(std::function<Result<void>(js::Manager&)> work, std::function<void()> then);
  void on_origin(OriginInfo origin, int64_t asked_ns);
  void set_origin_state(const OriginInfo& origin, int64_t asked_ns);
  void on_ask();
  void settle();
  void on_settled(const CopyState& copy);
  void find_deleted(bool has_surplus);
  void on_deleted(SequenceRanges ranges, bool is_last);
  void end_round(const std::string& fault);
  uint64_t newest_seq(const OriginInfo::Counts& counts) const;
  js::SetupRef stream() const;
  uint64_t last_seq() const;

  Front& front_;
  Origins& origins_;
  const std::string name_;
  const std::shared_ptr<char> life_ = std::make_shared<char>();
  std::shared_ptr<Round> round_;  // null: none runs
  OriginState origin_;
  std::optional<uint64_t> complete_at_;   // the origin's last sequence when the first copy began
  OriginInfo::Counts searched_;           // the origin when its deleted messages were last found
  js::store::SequenceRange deleted_end_;  // its last deleted range then
  uint64_t lag_ = 0, ticks_ = 0;
  int64_t next_scan_ns_ = 0;  // monotonic: no scan without a surplus begins before it
  int doubts_ = 0;  // answers in a row by which the copy has more than the origin ever had
  int failures_ = 0;
  std::string fault_;
  bool is_due_ = false;
  MemberTimer<StreamCopy> wait_timer_{*this, &StreamCopy::settle};
  MemberTimer<StreamCopy> ask_timer_{*this, &StreamCopy::on_ask};
};

}  // namespace pipit::fronts

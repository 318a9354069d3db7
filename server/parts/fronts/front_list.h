// FrontList: the other fronts of an account, as their heartbeats describe them. It reads no clock. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/peer_time.h"
#include "server/broker/interfaces/front_status.h"

namespace pipit::fronts {

// {"name":"front1","run":"x7Kq","bucket":17,"revision":12,"lag":0}, with "asks":true if all others shall answer with their own.
struct Heartbeat {
  std::string name, run;
  uint64_t revision = 0;  // the enforced revision of the ban bucket
  uint64_t lag = 0;       // FrontStatus::lag()
  bool asks = false;
  int64_t bucket = 0;  // the Unix time at which the bucket of `revision` was created

  // Returns nullopt if `json` is not a heartbeat.
  static std::optional<Heartbeat> read(std::string_view json);
  std::string write() const;
};

class FrontList {
 public:
  // A full list forgets its silent fronts. If it is still full, it ignores further fronts.
  static constexpr size_t kMaxFronts = 4096;

  // Includes silent fronts until expire() removes them.
  const std::vector<OtherFront>& all() const { return all_; }
  // Null: that run is not known.
  const OtherFront* find(std::string_view run) const;

  // These two return the fronts whose `is_alive` has changed.
  std::vector<OtherFront> hear(const Heartbeat& heartbeat, int64_t now_ns);
  std::vector<OtherFront> expire(const PeerTime& time, int64_t now_ns, int64_t silent_for_ns,
                                 int64_t forget_before_ns);

 private:
  std::vector<OtherFront> all_;
};

}  // namespace pipit::fronts

// CallbackPace: limits how long the callbacks of a client with `slow_consumer` rules run in one turn of its reactor.
//
// While they run, the reactor takes no messages. Without a limit, old messages would wait in mailboxes and sockets,
// where none can be dropped, and would hold back their publishers. Each such client gets kFactor times as long as the
// last turn has taken for everything else, so that a busy reactor or a program that polls once a frame does not starve it.
// One for each reactor, on its thread.
#pragma once
#include <algorithm>
#include <cstdint>

namespace pipit {

class CallbackPace {
 public:
  static constexpr int64_t kShortestNs = 1'000'000, kLongestNs = 1'000'000'000;
  static constexpr int64_t kFactor = 19;  // so the callbacks get 95 % of the reactor's time

  // One client's remaining time in a turn.
  struct Share {
    uint64_t turn = 0;
    int64_t left_ns = kShortestNs;
  };

  void begin_turn(int64_t now_ns) {
    ++turn_;
    const int64_t other_ns = std::min(now_ns - began_ns_ - charged_ns_, kLongestNs);
    share_ns_ = std::clamp(kFactor * other_ns, kShortestNs, kLongestNs);
    began_ns_ = now_ns;
    charged_ns_ = 0;
  }
  // Deducts the duration of one callback from the client's share.
  void charge(Share& share, int64_t taken_ns) {
    if (share.turn != turn_) share = {turn_, share_ns_};
    share.left_ns -= taken_ns;
    charged_ns_ += taken_ns;
  }
  bool is_used_up(const Share& share) const { return share.left_ns <= 0 && share.turn == turn_; }

 private:
  uint64_t turn_ = 0;
  int64_t began_ns_ = 0, share_ns_ = kShortestNs, charged_ns_ = 0;
};

}  // namespace pipit

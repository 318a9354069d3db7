// RandomMoves: a SharingRule that moves reactors at random turns, also while the shared thread is inside another one's turn.
#pragma once
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <random>
#include <string_view>

#include "server/process/sharing/sharing_rule.h"

namespace pipit::test {

class RandomMoves final : public SharingRule {
 public:
  // True with PIPIT_RANDOM_MOVES=1 in the environment.
  static bool is_wanted() {
    const char* const value = std::getenv("PIPIT_RANDOM_MOVES");  // NOLINT(concurrency-mt-unsafe)
    return value != nullptr && std::string_view(value) == "1";
  }

  int64_t long_window_ns() const override { return 500'000; }
  int64_t stall_ns() const override { return 400'000; }

  // A return causes a turn. Few turns cause a move, so that an idle server comes to rest.
  ReactorSet note_turn(size_t reactor, int64_t /*now_ns*/) override {
    return random_() % 8 == 0 ? only_reactor(reactor) : 0;
  }
  ReactorSet review(ReactorSet alone, const WorkTimes& /*worked_ns*/, int64_t /*now_ns*/) override {
    return alone & random_();
  }

 private:
  // No seed would repeat a run, because the order of turns differs.
  std::mt19937_64 random_{std::random_device()()};
};

}  // namespace pipit::test

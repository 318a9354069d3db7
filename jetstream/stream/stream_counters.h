// StreamCounters: what the counters of one stream (ADR-49) stand at, as far as the store cannot say
// it yet: of messages under way. On the stream's reactor.
//
// Two generations, so that what is under way is still known when the younger one is full: only so
// many are kept, whatever clients count.
#pragma once
#include <string>
#include <string_view>
#include <unordered_map>

#include "jetstream/formats/counter.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

struct CounterState {
  BigDecimal value;
  CounterSources sources;  // the totals of its origins, where it has some
};

class StreamCounters {
 public:
  static constexpr size_t kBytesMax = size_t{8} << 20;

  // `max_bytes`: of one generation.
  explicit StreamCounters(size_t max_bytes = kBytesMax) : max_bytes_(max_bytes) {}

  enum class Found : uint8_t {
    yes,      // or there is none yet: zero
    broken,   // what is stored there is no counter
    not_yet,  // the last value is still being written, and is no longer in memory
  };
  // `failures`: Progress::failures(). What is remembered of uncommitted messages is valid as long as this
  // number does not change.
  Found find(const StreamSetup& stream, std::string_view subject, uint64_t failures,
             CounterState& out);
  // The message was appended as `seq`. It counts as long as it is its subject's last one.
  void set(std::string_view subject, const CounterState& state, uint64_t seq);

 private:
  struct Known {
    CounterState state;
    uint64_t seq = 0;
  };
  using Generation = std::unordered_map<std::string, Known>;

  const size_t max_bytes_;
  Generation young_, old_;
  size_t young_bytes_ = 0;
  uint64_t known_at_ = UINT64_MAX;
};

}  // namespace pipit::js

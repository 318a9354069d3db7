// RecentSamples: the key figures of the last hour, a point every ten seconds, in 12 KB. One thread.
#pragma once
#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>

namespace pipit {

// NAN: not known.
struct FiguresPoint {
  float in = NAN, out = NAN;  // messages a second
  float waiting = NAN;        // messages, over all consumers
  float clients = NAN;
  float disk = NAN;    // bytes that are used on the disk of the store
  float stored = NAN;  // bytes of the streams on that disk
  float cpu = NAN;     // percent of one core
  float memory = NAN;  // bytes
};

class RecentSamples {
 public:
  // The points in a chart of the monitoring page. A new point replaces the oldest one.
  static constexpr size_t kPoints = 360;

  // `number` is the point's time divided by the sampling interval. Skipped points are unknown.
  void add(uint64_t number, const FiguresPoint& point) {
    if (count_ == 0 || number > last_ + kPoints) count_ = 0, last_ = number - 1;
    while (last_ < number) {
      points_[++last_ % kPoints] = {};
      if (count_ < kPoints) ++count_;
    }
    points_[number % kPoints] = point;
  }
  // Renumbers the points after the system clock has stepped by `points` intervals.
  void shift(int64_t points) {
    const auto last =
        static_cast<uint64_t>(std::max<int64_t>(static_cast<int64_t>(last_) + points, 0));
    const auto places =
        static_cast<ptrdiff_t>((last_ % kPoints + kPoints - last % kPoints) % kPoints);
    std::rotate(points_.begin(), points_.begin() + places, points_.end());
    last_ = last;
    count_ = static_cast<size_t>(std::min<uint64_t>(count_, last + 1));
  }
  // The points from first() to last() are available, unless count() is 0.
  size_t count() const { return count_; }
  uint64_t first() const { return last_ + 1 - count_; }
  uint64_t last() const { return last_; }
  const FiguresPoint& at(uint64_t number) const { return points_[number % kPoints]; }

 private:
  std::array<FiguresPoint, kPoints> points_;
  size_t count_ = 0;
  uint64_t last_ = 0;
};

}  // namespace pipit

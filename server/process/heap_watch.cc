#include "server/process/heap_watch.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/broker/broker.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/drive.h"
#include "server/files/control_groups.h"
#include "server/files/process_usage.h"
#include "server/process/platform/own_process.h"
#include "transport/platform/clock.h"
#include "transport/platform/process.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

// Anonymous memory that no holder has reported. Negative if buffers have pages that were never written to.
int64_t unreported(const MemoryLedger& ledger) {
  // Buffers may change by megabytes during the measurement.
  const uint64_t before = ledger.reported_bytes();
  const int64_t weight = anonymous_bytes();
  return weight - static_cast<int64_t>(std::max(before, ledger.reported_bytes()));
}

void weigh_near_limit(MemoryLedger& ledger) {
  // At worst no page of a buffer has been written to yet.
  const uint64_t most =
      static_cast<uint64_t>(anonymous_bytes()) + ledger.bytes_of(MemoryKind::buffers);
  if (most < ledger.ceiling()) return;
  return_free_memory();
  ledger.set_unreported(unreported(ledger));
}

}  // namespace

uint64_t inherited_memory_limit() {
  const uint64_t bytes = memory_limit_bytes(kControlGroupRoot, own_control_groups());
  return bytes < net::physical_memory_bytes() ? bytes / 4 * 3 : 0;
}

HeapWatch::HeapWatch(Broker& broker, Drive& drive) : drive_(drive), ledger_(broker.memory) {
  if (auto started = net::start_thread("pipit-heap", [this] { run(); }))
    thread_ = std::move(started).value();
}

HeapWatch::~HeapWatch() {
  {
    const std::lock_guard lock(mutex_);
    stops_ = true;
  }
  stop_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void HeapWatch::run() {
  using namespace std::chrono_literals;
  using Clock = std::chrono::steady_clock;
  // Deletions leave small holes. If a trim frees less than kWorthReturning, the next one may be
  // postponed.
  constexpr int64_t kWorthLooking = 256 << 10, kWorthReturning = 4 << 20;
  const uint64_t limit = ledger_.limit();
  const auto step = static_cast<int64_t>(sizes::kGuardStep.of(limit));
  int64_t least = INT64_MAX;  // the minimum so far
  int64_t least_since_return = 0;
  Clock::time_point next_return;
  ledger_.weigh_process_by(weigh_near_limit);
  std::unique_lock lock(mutex_);
  for (auto pause = 0ms; !stop_.wait_for(lock, pause, [this] { return stops_; });) {
    int64_t bytes = unreported(ledger_);
    least = std::min(least, std::max<int64_t>(bytes, 0));
    least_since_return = std::min(least_since_return, bytes);
    const uint64_t total =
        ledger_.reported_bytes() + static_cast<uint64_t>(std::max<int64_t>(bytes, 0));
    const bool is_filling = limit != 0 && total > limit / 2;
    // Trimming locks the heap, so it is urgent only near the limit, where free memory would count.
    if (const auto began = Clock::now(); (is_filling && bytes > least_since_return + step) ||
                                         (bytes > least + kWorthLooking && began >= next_return)) {
      // CPU time, because on a busy machine a short wait for a core would put off the next return by minutes.
      const int64_t cpu_before_ns = net::thread_cpu_ns();
      return_free_memory();
      const std::chrono::nanoseconds cost(net::thread_cpu_ns() - cpu_before_ns);
      const int64_t before = std::exchange(bytes, unreported(ledger_));
      least_since_return = bytes;
      if (limit == 0 && bytes > least + kWorthReturning && began >= next_return)
        drive_.run_on_threads(shrink_heap_of_thread);
      const auto in_vain = before - bytes < kWorthReturning ? cost : 0ns;
      next_return = began + std::max<Clock::duration>(3s, 500 * in_vain);
    }
    ledger_.set_unreported(bytes);
    pause = is_filling ? 20ms : limit != 0 ? 250ms : 1000ms;
  }
}

}  // namespace pipit

#include "jetstream/store/file/store_thread.h"

#include <algorithm>

#include "jetstream/store/start_thread.h"

namespace pipit::js::store {
namespace {

// Counts a slice of subjects, and returns when the next one may begin. The pause keeps counting below 2 % of a core.
std::chrono::steady_clock::time_point count_subjects(SubjectCounter& counter) {
  using namespace std::chrono;
  constexpr int kPauseFactor = 50;
  constexpr auto kLongestPause = seconds(10);  // a slice that took longer has mostly waited
  const auto began = steady_clock::now();
  if (!counter.refresh()) return began + seconds(1);
  const auto ended = steady_clock::now();
  return ended + std::min<steady_clock::duration>((ended - began) * kPauseFactor, kLongestPause);
}

}  // namespace

StoreThread::StoreThread(FileStore& store, uint64_t tidy_bytes_per_second, int64_t scrub_period_ns)
    : store_(store) {
  store_.on_pending = [this] {
    {
      const std::lock_guard lock(mutex_);
      pending_ = true;
    }
    wake_.notify_one();
  };
  store_.on_sealed = [this] {
    const std::lock_guard lock(mutex_);
    sealed_ = true;
    wake_behind_.notify_one();
  };
  writer_ = std::thread([this] { run(); });
  try {
    behind_ = std::thread([this, tidy_bytes_per_second, scrub_period_ns] {
      run_behind(tidy_bytes_per_second, scrub_period_ns);
    });
  } catch (...) {  // the system has no more threads
    {
      const std::lock_guard lock(mutex_);
      stop_ = true;
      wake_.notify_one();
    }
    writer_.join();
    throw;
  }
}

StoreThread::~StoreThread() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
    wake_.notify_one();
    wake_behind_.notify_one();
  }
  behind_.join();
  writer_.join();
  store_.on_pending = store_.on_sealed = nullptr;
  (void)store_.close();  // what fails is recovered at the next start
}

void StoreThread::run() {
  name_thread("pipit-store");
  using namespace std::chrono;
  constexpr auto kLookEvery = std::chrono::milliseconds(500);
  auto look_at = steady_clock::now() + kLookEvery;
  auto watch_at = steady_clock::now();
  const auto look = [&] {
    const auto now = steady_clock::now();
    if (now >= watch_at) {
      store_.watch_memory();
      watch_at = now + std::chrono::milliseconds(50);
    }
    if (now < look_at) return;
    store_.check_place();
    look_at = steady_clock::now() + kLookEvery;
  };
  std::unique_lock lock(mutex_);
  while (!stop_) {
    pending_ = false;
    lock.unlock();
    while (store_.turn()) look();
    look();
    lock.lock();
    // Wakes by itself for what the interval has to sync.
    wake_.wait_for(lock, std::chrono::milliseconds(100), [this] { return pending_ || stop_; });
  }
}

void StoreThread::run_behind(uint64_t tidy_bytes_per_second, int64_t scrub_period_ns) {
  name_thread("pipit-compact");
  using namespace std::chrono;
  constexpr auto kLeastPause = std::chrono::milliseconds(50);
  const auto pause = [&]() -> nanoseconds {
    const double seconds = static_cast<double>(store_.take_moved()) /
                           static_cast<double>(std::max<uint64_t>(tidy_bytes_per_second, 1));
    return std::max<nanoseconds>(kLeastPause, nanoseconds(static_cast<int64_t>(seconds * 1e9)));
  };
  ReadMeter::is_background = true;
  auto work_at = steady_clock::now();
  auto count_at = work_at;
  auto scrub_at = work_at + nanoseconds(store_.scrub_due_ns(scrub_period_ns));
  const auto goes_on = [this] {
    const std::lock_guard lock(mutex_);
    return !stop_;
  };
  const auto undisturbed = [this] {
    const std::lock_guard lock(mutex_);
    return !stop_ && !sealed_;
  };
  std::unique_lock lock(mutex_);
  while (!stop_) {
    sealed_ = false;
    lock.unlock();
    while (store_.write_an_index() || (goes_on() && store_.find_missing())) {
    }
    if (steady_clock::now() >= work_at || store_.is_near_disk_limit()) {
      bool worked = store_.tidy();
      const bool hurries = worked && store_.is_near_disk_limit();
      if (!worked && scrub_period_ns > 0 && steady_clock::now() >= scrub_at) {
        worked = store_.scrub();
        if (!worked) scrub_at = steady_clock::now() + nanoseconds(scrub_period_ns);
      }
      work_at = steady_clock::now() + (worked ? pause() : nanoseconds(std::chrono::seconds(1)));
      if (hurries) work_at = steady_clock::now();
    }
    // Behind the rest: they are made anew at each start, and who dies again and again has to come to
    // putting the small segments of its lives together. A stop need not wait for them.
    while (undisturbed() && store_.make_filters()) {
    }
    if (steady_clock::now() >= count_at) count_at = count_subjects(store_.subject_counter());
    lock.lock();
    wake_behind_.wait_until(lock, std::min(work_at, count_at), [this] { return sealed_ || stop_; });
  }
}

}  // namespace pipit::js::store

#include "server/parts/jetstream/setup/start_watch.h"

#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

#include "protocol/go_duration.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

using WatchClock = std::chrono::steady_clock;

std::string how_far(const js::RecoveryCount& streams, std::chrono::nanoseconds since) {
  using std::chrono::duration_cast;
  const std::chrono::nanoseconds rounded = duration_cast<std::chrono::milliseconds>(since);
  const size_t all = streams.streams, opened = streams.opened;
  const std::string what =
      all == 0 ? std::string("reading the store")
               : std::to_string(opened) + " of " + std::to_string(all) + " streams are open";
  return "JetStream is still starting after " + proto::format_go_duration(rounded.count()) + ": " +
         what;
}

}  // namespace

struct StartWatch::State {
  const WatchClock::time_point began = WatchClock::now();
  std::mutex mutex;
  std::condition_variable changed;
  bool ended = false;
  std::thread thread;
};

StartWatch::StartWatch(std::shared_ptr<const js::RecoveryCount> streams, Say say,
                       std::chrono::milliseconds period)
    : state_(std::make_unique<State>()) {
  auto thread = net::start_thread(
      "pipit-startup",
      [state = state_.get(), streams = std::move(streams), say = std::move(say), period] {
        std::unique_lock lock(state->mutex);
        while (!state->changed.wait_for(lock, period, [state] { return state->ended; })) {
          lock.unlock();
          say(how_far(*streams, WatchClock::now() - state->began));
          lock.lock();
        }
      });
  // If the thread cannot start, startup continues without progress messages.
  if (thread) state_->thread = std::move(thread).value();
}

StartWatch::~StartWatch() {
  {
    const std::lock_guard lock(state_->mutex);
    state_->ended = true;
  }
  state_->changed.notify_all();
  if (state_->thread.joinable()) state_->thread.join();
}

std::chrono::nanoseconds StartWatch::elapsed() const { return WatchClock::now() - state_->began; }

}  // namespace pipit

// Drive: who turns the loops of a server's reactors. One class a run mode; reactors know of none.
//
//   own threads (default)      A thread and a loop for each reactor. stop() waits and joins the threads.
//   Options::loop              One reactor is a guest on the host's uv_loop_t. Only stop(done) reports the end.
//   Options::reactors = 0      One reactor, which the caller runs by poll(). stop() runs the loop to its end.
//   the broker                 Like own threads, but lightly loaded reactors share one: process/sharing/shared_drive.h.
//
// If the program decides when the loop runs next, the answers to what a poll has brought are written after that poll,
// and do not wait for the next one. poll() runs the loop a second time when something new has to be watched, so that
// fd() covers it.
#pragma once
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "pipit/options.h"
#include "pipit/result.h"
#include "server/reactor_loop.h"

namespace pipit {

class Drive {
 public:
  using Chore = void (*)();
  // Makes another kind of Drive than make() would, or returns null.
  using Maker = Result<std::unique_ptr<Drive>> (*)(ReactorLoops& loops);

  // A loop of the host's: that one turns us. Else no reactors: the caller does. Else own threads.
  static std::unique_ptr<Drive> make(const Options& options, ReactorLoops& loops);

  explicit Drive(ReactorLoops& loops) : loops_(loops) {}
  virtual ~Drive() = default;
  // [any thread] An error: not on this one.
  virtual Result<void> may_start() const { return {}; }
  // [owner] The loops turn, or will once somebody turns them.
  virtual Result<void> start() = 0;
  // [a reactor's thread] That reactor has ended: ends its loop. `gone` is called when that is done.
  virtual void end(ReactorLoop& loop, std::function<void()> gone) = 0;
  // [any thread] After every reactor was told to stop: returns when they have ended, or at once
  // where this thread is one of those that have to run for it. Runs those that nobody turns.
  virtual void wait() = 0;
  // [any thread] The same for stop(), which returns at once in a callback of whichever server.
  virtual void wait_in_stop() { wait(); }

  // Whether start() makes the threads that turn the loops.
  virtual bool has_own_threads() const { return false; }
  // [any thread] Is this one that start() made?
  virtual bool on_own_thread() const { return false; }

  // [any thread] Soon runs `chore` at least once on each thread that turns reactors.
  virtual void run_on_threads(Chore chore);

  // [owner] Only where the caller turns the loop.
  virtual int fd() const { return -1; }
  virtual std::chrono::milliseconds timeout() const { return std::chrono::milliseconds(-1); }
  virtual Result<void> poll();

 protected:
  ReactorLoops& loops_;
};

// A thread for each reactor. Call wait() before it is destroyed.
class ThreadedDrive : public Drive {
 public:
  using Drive::Drive;

  Result<void> start() final;
  void end(ReactorLoop& loop, std::function<void()> gone) final;
  void wait() final;
  void wait_in_stop() final;
  bool has_own_threads() const final { return true; }
  bool on_own_thread() const final;

 protected:
  // Sets the two members below. The threads end when all started reactors have ended.
  virtual Result<void> start_threads();

  std::vector<std::thread> threads_;
  size_t started_ = 0;  // threads turn the first so many reactors

 private:
  std::mutex mutex_;  // of threads_ and started_
};

}  // namespace pipit

// Homes: the reactors as the worker of the API sees them: it has something done on one of them and
// waits until it is. Any thread.
#pragma once
#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string_view>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include "jetstream/runtime/host.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/shard.h"

namespace pipit::js {

class Homes {
 public:
  using Post = std::function<bool(std::function<void()>)>;

  // Called under a lock, so it must not call back. The shard outlives this.
  using MakeShard = std::function<Shard&(size_t home)>;

  // A reactor gets its shard when it is first used, and the shard gets its host before the first task runs there.
  Homes(Reactors reactors, MakeShard make_shard)
      : reactors_(std::move(reactors)), make_shard_(std::move(make_shard)) {}
  // For simulations, which add() each reactor with a shard that has its host, before any other call.
  Homes() = default;
  void add(Shard& shard, Post post) {
    homes_[reactors_.count++] = {&shard, {nullptr, std::move(post)}};
  }

  // Where a stream of this name lives, at every start of a server with as many reactors.
  size_t of(std::string_view name) const;
  Shard& shard(size_t home) const { return *use(home).shard; }
  size_t count() const { return reactors_.count; }
  // These two make no shard. find() returns null for a reactor that was never used.
  Shard* find(size_t home) const;
  std::vector<Shard*> used_shards() const;
  // From now on shards get no host, so those without one count as closed. stop() implies this.
  void open_no_more() { gate_->opens = false; }

  // False: the reactor has closed, `fn` does not run.
  bool post(size_t home, std::function<void()> fn) const {
    return use(home).home.post(std::move(fn));
  }
  // The same, but that reactor has handled all messages that the reactor `from` has sent to it so far. If a reactor has
  // closed, `otherwise` runs in place of `fn`, on any thread.
  void post_behind(size_t home, std::function<void()> fn, std::function<void()> otherwise,
                   size_t from = 0) const;
  // Runs `task(shard)` on that reactor, waits for it, and returns its result. The task never outlives the call, so it may refer
  // to the caller's variables. Errc::closed: it has not run and never will, because the server stops or the account has lost
  // JetStream. That says nothing about streams or consumers. [not a reactor's thread, once those run]
  template <class Task, class Value = std::invoke_result_t<const Task&, Shard&>>
  Result<Value> run(size_t home, const Task& task) {
    if constexpr (std::is_void_v<Value>) {
      return run_task(home, std::cref(task));
    } else {
      Value value{};
      PIPIT_TRY(run_task(home, [&](Shard& shard) { value = task(shard); }));
      return value;
    }
  }
  // Whatever was published before the request at hand is taken by the stream of this name. Costs nothing on
  // the first reactor, which has taken that before the request.
  void catch_up(std::string_view name);
  // By all streams.
  void catch_up();
  // Like catch_up(), and an interest stream or work queue has also deleted what was acknowledged before the request.
  void catch_up_with_acks(const StreamSetup& stream);
  // Waits until the stream of this name has dealt with one more piece of its Backfill, which is all of a short stream.
  void await_backfill(std::string_view name);
  // From now on run() waits for its reactor; before, it calls at once.
  void running() { running_ = true; }
  // Ends all waits, except for tasks of run() that have begun.
  void stop();

 private:
  using Done = std::function<void()>;
  enum class Behind : bool { no, yes };  // as post(), or as post_behind()
  Result<void> run_task(size_t home, const std::function<void(Shard&)>& task);
  // Posts `fn`. Returns once it, or a task that it has posted, calls the `Done` that it gets, or at stop().
  void wait(size_t home, Behind behind, std::function<void(Shard&, Done)> fn);

  struct Each {
    Shard* shard;
    Home home;

    void open_once() {
      if (home.open) shard->move_in(std::exchange(home.open, nullptr)(*shard));
    }
  };
  // Of one run(); what was posted may outlive whoever waits for it.
  struct Gate {
    std::mutex mutex;
    std::condition_variable changed;
    bool stopped = false;
    std::thread::id stopped_by;
    std::atomic<bool> opens{true};
  };

  Each& use(size_t home) const;

  Reactors reactors_;
  MakeShard make_shard_;
  mutable std::mutex mutex_;  // of homes_, whose entries stay where they are
  mutable std::map<size_t, Each> homes_;
  std::shared_ptr<Gate> gate_ = std::make_shared<Gate>();
  std::atomic<bool> running_{false};
};

}  // namespace pipit::js

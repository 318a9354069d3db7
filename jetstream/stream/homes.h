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
  // Runs `fn` there and waits for it. False: it did not run, or the server stops and nobody knows.
  // What it refers to must live on if this returns early. [not a reactor's thread, once those run]
  bool run(size_t home, std::function<void(Shard&)> fn);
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
  // Nobody waits any more.
  void stop();

 private:
  using Done = std::function<void()>;
  enum class Behind : bool { no, yes };  // as post(), or as post_behind()
  // Like run(), but returns once `fn`, or a task that it has posted, calls the `Done` that it gets.
  bool wait(size_t home, Behind behind, std::function<void(Shard&, Done)> fn);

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

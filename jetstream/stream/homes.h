// Homes: the reactors as the worker of the API sees them: it has something done on one of them and
// waits until it is. Any thread.
#pragma once
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "jetstream/runtime/host.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/shard.h"

namespace pipit::js {

class Homes {
 public:
  using Post = std::function<bool(std::function<void()>)>;

  // Shards outlive this. Before the reactors run.
  void add(Shard& shard, Post post) { homes_.push_back({&shard, std::move(post)}); }
  // Where a stream of this name lives, at every start of a server with as many reactors.
  size_t of(std::string_view name) const;
  Shard& shard(size_t home) const { return *homes_[home].shard; }
  size_t count() const { return homes_.size(); }

  // False: the reactor has closed, `fn` does not run.
  bool post(size_t home, std::function<void()> fn) const {
    return homes_[home].post(std::move(fn));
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
    Post post;
  };
  // Of one run(); what was posted may outlive whoever waits for it.
  struct Gate {
    std::mutex mutex;
    std::condition_variable changed;
    bool stopped = false;
  };

  std::vector<Each> homes_;
  std::shared_ptr<Gate> gate_ = std::make_shared<Gate>();
  std::atomic<bool> running_{false};
};

}  // namespace pipit::js

// Followers: all mirrors and sources of an account. They work on a thread of a pool when some store has something
// new or a stream comes or goes: then each follower gets its turn, a batch at a time.
#pragma once
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "jetstream/follow/follower.h"
#include "jetstream/runtime/worker_pool.h"
#include "protocol/json_writer.h"

namespace pipit::js {

class Followers {
 public:
  // What it refers to outlives it.
  explicit Followers(FollowerWorld world);
  ~Followers();

  // [any thread] The stream as it is from now on. Followers that are new wait for begin(); those
  // that are no longer asked for end, though a batch of theirs may still arrive at the reactor,
  // which knows whether it wants it.
  void set(const SetupRef& stream);
  void begin(const StreamSetup& stream);
  void drop(const StreamSetup& stream);
  // [any thread] Something may be new.
  void wake();
  // [any thread] This stream has a new message for followers that rest.
  void rouse(const std::string& origin);
  // [any thread] A stream has been created or deleted.
  void rouse_all();
  // [store thread]
  Progress& progress() { return progress_; }

  // [any thread] What a message of `stream` is to the followers that read it.
  Interest::Need need(const StreamSetup& stream, uint64_t seq, std::string_view subject) const;
  // [any thread] The progress of each mirror or source of the stream.
  struct Report {
    StreamSource source;
    FollowReport progress;
  };
  std::vector<Report> reports(const StreamSetup& stream) const;
  // [any thread] "mirror" and "sources" of a StreamInfo.
  void write(proto::JsonWriter& json, const StreamSetup& stream) const;

  // [one thread at a time] A batch of each at most. True: there may be more.
  bool turn();
  void start(WorkerPool& pool);  // and all that were set before; `pool` outlives this
  void begin_stop();             // [any thread] the running turn is the last one
  void stop();                   // idempotent [not in a turn]

 private:
  using Shared = std::shared_ptr<Follower>;
  WorkerPool::Next step();
  bool step_all(const std::vector<Shared>& followers);
  std::vector<Shared> all() const;
  std::vector<Shared> take_due();
  void unlist(const std::vector<Shared>& followers);
  void end(const std::vector<Shared>& followers);
  void examine(const SetupRef& origin, store::SequenceRange range);

  FollowerWorld world_;
  Progress progress_;
  mutable std::mutex mutex_;
  std::map<std::string, std::vector<Shared>, std::less<>> streams_;  // those that have any
  std::multimap<std::string_view, Shared> by_origin_;  // the same ones, by the name of their origin
  // On a pool only these take a step, except that all do about once a second, and after a stream has changed.
  std::set<Shared> awake_;
  int64_t all_due_ns_ = 0;
  bool stop_ = false;
  WorkerPool::Job job_{[this] { return step(); }};
};

}  // namespace pipit::js

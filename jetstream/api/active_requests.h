// ActiveRequests: the API requests of one account that the worker has taken from its queue, and has not answered. A request that waits
// for a commit is parked here, so concurrent requests share one fsync and occupy no thread.
//
// The requests of one connection start in their order, and are answered in their order. A request does not wait for the commit of the
// previous one before it starts, unless PendingChanges says so.
//
// Only the API worker calls it. Calls nest, because a long request lets others run; see Worker::let_others().
#pragma once
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <utility>

#include "jetstream/api/api.h"

namespace pipit::js {

class ActiveRequests {
 public:
  // Sends the response of a finished request.
  using Answer = std::function<void(RequestState&)>;

  // All references outlive this. `after_step` is called after each step of a request, before its response is sent.
  ActiveRequests(Api& api, CommitWait& commits, Worker& worker, const MemoryUse& memory,
                 std::function<void()> after_step, Answer answer);

  void submit(const ApiRequest& request);
  // Continues all requests that can continue. Call it when CommitWait reports progress.
  void resume();
  // Blocks until all requests have started, or the server stops.
  void start_all();

 private:
  using Place = std::pair<uint64_t, uint64_t>;  // the connection, and the number of the arrival
  using Order = std::map<Place, const RequestState*>;
  struct Entry {
    RequestState state;
    Place place;
    size_t bytes = 0;  // its share of `bytes_`
  };
  using Entries = std::list<Entry>;

  static bool is_next(const Order& order, Place place);
  bool may_run(Entry& entry);
  // Runs and answers the request as far as possible. Returns the next entry.
  Entries::iterator advance(Entries::iterator entry);
  bool is_full() const;

  Api& api_;
  CommitWait& commits_;
  Worker& worker_;
  const MemoryUse& memory_;
  const std::function<void()> after_step_;
  const Answer answer_;
  Entries entries_;  // in the order of arrival
  Order unstarted_, unanswered_;
  size_t bytes_ = 0;  // of the bodies and the held responses
  uint64_t arrivals_ = 0;
  uint64_t events_ = 0;  // counts steps and answers, each of which may unblock other requests
  uint64_t calls_ = 0;   // of submit() and resume(), to detect nested ones
};

}  // namespace pipit::js

// ReactorThread: marks the thread that runs a reactor, of any server in the process. On such a thread a call
// of the program must not wait for another reactor, because two reactors could wait for each other.
#pragma once
#include <algorithm>
#include <memory>
#include <vector>

#include "transport/platform/thread_owned.h"

namespace pipit {

class ReactorThread {
 public:
  // The calling thread runs the reactor from now on.
  void enter() {
    mark_ = std::make_shared<const bool>(true);
    auto& here = marks();
    std::erase_if(here, [](const auto& mark) { return mark.expired(); });
    here.push_back(mark_);
  }
  // [any thread, one at a time] No thread runs the reactor any more.
  void leave() { mark_.reset(); }

  // Whether the calling thread runs a reactor.
  static bool here() {
    return std::ranges::any_of(marks(), [](const auto& mark) { return !mark.expired(); });
  }

 private:
  using Marks = std::vector<std::weak_ptr<const bool>>;

  static Marks& marks() {
    thread_local net::ThreadOwned<Marks> of_this_thread;
    return of_this_thread.get();
  }

  std::shared_ptr<const bool> mark_;
};

}  // namespace pipit

// Awaited: the commits and other events that a parked API request waits for. Only the API worker uses it.
#pragma once
#include <atomic>
#include <memory>
#include <optional>
#include <vector>

#include "jetstream/api/commit_wait.h"

namespace pipit::js {

class Awaited {
 public:
  enum class Event : uint8_t { pending, succeeded, failed };
  // Another thread sets the outcome, and then calls CommitWait::wake().
  using Signal = std::shared_ptr<std::atomic<Event>>;

  // An error in place of the ticket counts as a failed commit.
  void add(const Result<store::Ticket>& ticket, AckWhen when);
  // Adds a ticket whose failure is no error.
  void add_optional(store::Ticket ticket, AckWhen when);
  // Adds the stream's latest write.
  void add_writes_of(const StreamSetup& stream);
  // `signal` may be null.
  void set_signal(Signal signal) { signal_ = std::move(signal); }

  // True once every ticket has committed or failed, and the signal is set.
  bool is_over(const CommitWait& commits);
  // Blocks until every ticket has committed or failed. Ignores the signal.
  void block(CommitWait& commits);
  // After the wait: the error of a failed ticket. Errc::closed: the server stops.
  const Result<void>& result() const { return result_; }

 private:
  struct Commit {
    store::Ticket ticket = 0;
    AckWhen when = AckWhen::durable;
    bool is_optional = false;
  };

  std::vector<Commit> commits_;
  Signal signal_;
  Result<void> result_;
};

}  // namespace pipit::js

// InprocClients: those of one reactor, as its turn sees them: who rang, and whose callbacks are
// due.
//
// Callbacks take turns in small batches, and are bounded in time (CallbackSlice) and in number each turn, together with the calls of
// other threads. So neither two clients that answer each other for ever nor a thread that publishes without
// a pause stop the reactor or another client. Before the callbacks, the reactor runs the oldest queued calls
// of each client, at most InprocClient::kCommandsInRow. If a client has queued more, the reactor first runs due
// callbacks for up to a millisecond, and then its next calls. Callbacks for which publishers wait are not bounded in
// number: see CallbackBacklog. Used only on the reactor's thread.
//
// Order is the same as for clients on a socket: earlier mail for other reactors becomes visible before callbacks run,
// and the reactor takes its mail before it runs calls.
#pragma once
#include <deque>
#include <memory>
#include <vector>

#include "pipit/client.h"
#include "server/broker/extensions.h"
#include "server/broker/reactor.h"
#include "server/client/callback_pace.h"
#include "server/client/inproc_client.h"
#include "server/client/last_calls.h"
#include "server/client/last_purges.h"
#include "server/threads/doorbell.h"

namespace pipit {

struct Broker;
struct LoginGrant;

class InprocClients final : public LocalClients {
 public:
  static constexpr size_t kStepsPerTurn = 1024, kCallbacksInRow = 64;

  // Gives the reactor one of these. Call it before the reactor runs.
  static void add_to(Reactor& reactor);
  static InprocClients& of(Reactor& reactor) {
    return static_cast<InprocClients&>(*reactor.local_clients());
  }

  explicit InprocClients(Reactor& reactor) : reactor_(reactor), doorbell_(reactor.doorbell()) {}
  ~InprocClients() override;

  // LocalClients
  void turn() override;
  bool busy() const override { return !due_.empty() || !overran_.empty(); }
  bool opening() const override { return opening_; }
  void shut() override;

  // What `link` is asked for; its client is made if it has none yet.
  void serve(const std::shared_ptr<ClientLink>& link);
  // The same for all that have rung.
  void serve_callers();
  void make_due(InprocClient& client);
  // Has InprocClient::work_off_backlog() called once, after the usual callbacks of this turn or the next.
  void add_full(const InprocClient& client) { full_.push_back(client.origin()); }
  // Whether messages wait for the callback of any client that is due.
  bool has_callbacks() const;
  // Whether callbacks used up a slice in the last turn, and the number of callbacks in all rows that ever did.
  bool has_overrun() const { return has_overrun_; }
  uint64_t overrun_callbacks() const { return overrun_callbacks_; }
  CallbackPace& pace() { return pace_; }
  CallbackSlice& slice() { return slice_; }
  // [any thread] Shared, because the clients of an abandoned reactor may outlive this object.
  const std::shared_ptr<PrioritySubscriptions>& priorities() const { return priorities_; }
  LastCalls& last_calls() { return last_calls_; }
  LastPurges& last_purges() { return last_purges_; }

 private:
  // Runs the clients in `queue` for one slice. Returns the number of steps that they used.
  size_t run_slice(std::deque<InprocClient*>& queue, size_t max_steps);
  void open(const std::shared_ptr<ClientLink>& link);
  // Those that rang and were never met: their Clients are closed.
  std::vector<std::shared_ptr<ClientLink>> turn_away();

  Reactor& reactor_;
  const std::shared_ptr<Doorbell> doorbell_;
  std::deque<InprocClient*> due_;
  // Due, and used up a slice when they last ran. They share a slice of their own, so that they do not starve quick clients.
  std::deque<InprocClient*> overran_;
  std::vector<InprocClient*> next_turn_;  // inside turn(): due, but out of time
  std::vector<Origin> full_;
  const std::shared_ptr<PrioritySubscriptions> priorities_ =
      std::make_shared<PrioritySubscriptions>();
  CallbackPace pace_;
  CallbackSlice slice_{reactor_};
  LastCalls last_calls_{reactor_};
  LastPurges last_purges_{reactor_};
  uint64_t overrun_callbacks_ = 0;
  bool opening_ = false, has_overrun_ = false;
};

// [any thread] What Server::connect() does with its options, in this order. Checking a password may
// take as long as bcrypt does; a token waits until the keys of its provider have arrived. `then` gets the rights
// that a token gives; null: they are those of Settings::login(). True: `then` was called in here; false: an authenticator
// calls it, perhaps on another thread, and never if the server stops first.
using UseGrant = std::function<void(Result<std::shared_ptr<const LoginGrant>>)>;
bool check_credentials(const Broker& broker, const ClientOptions& options, const UseGrant& then);
// The same for a caller that waits. Errc::invalid_argument: it may not wait, and an authenticator has to be asked.
Result<std::shared_ptr<const LoginGrant>> check_credentials(const Broker& broker,
                                                            const ClientOptions& options,
                                                            bool may_wait);
// A client on that reactor, which knows nothing of it until it is opened there.
Result<std::shared_ptr<ClientLink>> make_client(Broker& broker, Reactor& home,
                                                const ClientOptions& options,
                                                std::shared_ptr<const LoginGrant> grant = nullptr,
                                                bool is_local = false);
// The same for a part of the server. The client's messages and inboxes stay on this server: see kLocalClient.
inline Result<std::shared_ptr<ClientLink>> make_local_client(Broker& broker, Reactor& home,
                                                             const ClientOptions& options) {
  return make_client(broker, home, options, nullptr, true);
}

}  // namespace pipit

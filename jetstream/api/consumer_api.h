// ConsumerApi: creates, updates, deletes and inspects the consumers of one account, on their
// streams' reactors. It does not wait for the disk: the caller waits for the ticket of a
// ConsumerChange, and then calls complete().
//
// Only the API worker calls it, except for look_now(), look_at_all() and stats().
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/api/awaited.h"
#include "jetstream/api/commit_wait.h"
#include "jetstream/config/consumer_config_check.h"
#include "jetstream/config/consumer_config_json.h"
#include "jetstream/config/settings.h"
#include "jetstream/consumer/consumer.h"
#include "jetstream/consumer/consumer_stats.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/homes.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

// A consumer and its delivery progress.
struct ConsumerState {
  ConsumerRef consumer;
  ConsumerReport report;
  uint64_t pending = 0;             // undelivered messages
  std::optional<Error> fault = {};  // why ConsumerApi::look() could not read the state
};

// A change of one consumer, from its request until its commit.
struct ConsumerChange {
  ConsumerChange(SetupRef of, ConsumerRef consumer)
      : stream(std::move(of)), before(std::move(consumer)) {
    state.consumer = before;
  }

  SetupRef stream;
  ConsumerRef before;        // null for a creation
  ConsumerState state;       // after the change; only a creation or reset sets its counters
  store::Ticket ticket = 0;  // 0: nothing was written
  Awaited::Signal
      swept;  // set when the backlog that the change has released is gone; null: it has released none
  uint64_t release_note = 0;  // from forget()
  // As in HostMessage. MQTT sessions hide released messages, repeat failed updates, and deliver without waiting for an fsync.
  bool by_server = false;
  bool resets = false;        // the caller will call reset() after create()
  bool is_tentative = false;  // an update that complete() confirms or undoes
};

struct StreamStats {
  SetupRef stream;
  std::vector<ConsumerStats> consumers;
};

// [any thread] Counts a consumer's undelivered messages in the store.
Result<uint64_t> count_pending(const StreamSetup& stream, const ConsumerReport& report);

class Consumers;

class ConsumerApi {
 public:
  ConsumerApi(const Settings& settings, CommitWait& commits, Homes& homes, store::Clock& clock)
      : settings_(settings), commits_(commits), homes_(homes), clock_(clock) {}

  // Creates or updates a consumer. An empty `request.config.name` gets a generated name. Returns
  // nothing on success.
  std::optional<ApiError> create(ConsumerChange& change, ConsumerConfigRequest request);
  // Call it when the ticket of a change other than remove() has committed or failed. Publishes the advisories and lets a new pull
  // consumer deliver, or undoes a creation or update whose write has failed. It may set `change.swept`.
  std::optional<ApiError> complete(ConsumerChange& change, const Result<void>& committed);
  // Adds the uncommitted consumer changes of `stream` to `awaited`; null: those of all streams.
  void await_changes(const StreamSetup* stream, Awaited& awaited);
  // Returns a signal that is set when all backlogs that the stream's consumers have released so far are gone. May be null.
  Awaited::Signal await_releases(const SetupRef& stream);
  // Starts a new push consumer after the tasks already posted to the first reactor, because clients
  // expect the API reply before the first message.
  void begin(const SetupRef& stream, const ConsumerRef& consumer);
  // Messages of the stream were deleted.
  void messages_went(const SetupRef& stream);
  // A purge of `pattern` (empty: of all subjects) is committed. `committed_seq`: of the stream before the purge.
  void purged(const SetupRef& stream, const std::string& pattern, uint64_t committed_seq);
  std::optional<ApiError> unpin(const SetupRef& stream, const ConsumerRef& consumer,
                                const std::string& group);
  // Reads a consumer's state, counting only committed messages. False if it no longer exists; otherwise check `out.fault`.
  bool look(const SetupRef& stream, const ConsumerRef& consumer, ConsumerState& out);
  // [the reactor of `there`] Like look(), but also returns false if the request would have to wait.
  bool look_now(Stream& there, const StreamSetup& stream, const ConsumerRef& consumer,
                ConsumerState& out) const;
  // Consumers by stream name, each list sorted by consumer name.
  using Survey = std::map<std::string, std::vector<ConsumerState>, std::less<>>;
  // [a thread that may wait for reactors and the disk] Call settle_all() first, so that earlier publishes count.
  // The errors of this and of stats() are those of Homes::run().
  Result<Survey> look_at_all(const std::vector<SetupRef>& streams) const;
  void settle_all(const std::vector<SetupRef>& streams);
  // [a thread that may wait for reactors] Cheaper than look_at_all(): it does not ask the store.
  Result<std::vector<StreamStats>> stats(const std::vector<SetupRef>& streams) const;
  // Deletes the consumer in the store only, and returns the ticket. It keeps running until remove().
  static Result<store::Ticket> forget(ConsumerChange& change);
  // `is_forgotten`: the ticket of forget() has committed.
  std::optional<ApiError> remove(ConsumerChange& change, bool is_forgotten);
  // Restarts delivery at `seq`. If `seq` is 0, it restarts after the ack floor, and sets `seq` to
  // that position.
  std::optional<ApiError> reset(ConsumerChange& change, uint64_t& seq);
  // Redelivers the dead letters of `order`, and updates its counts.
  std::optional<ApiError> replay(ConsumerChange& change, ReplayOrder& order);
  // An empty `until` ends the pause.
  std::optional<ApiError> pause(ConsumerChange& change, std::optional<proto::Timestamp> until);

 private:
  struct Uncommitted {
    store::StreamId stream = 0;
    store::Ticket ticket = 0;
    AckWhen when = AckWhen::durable;
  };

  std::optional<ApiError> add(ConsumerChange& change, const ConsumerConfig& config);
  std::optional<ApiError> update(ConsumerChange& change, const ConsumerConfig& config);
  std::optional<ApiError> check_room(const ConsumerContext& context, const StreamSetup& stream,
                                     const ConsumerConfig& config) const;
  Result<bool> is_heard(const SetupRef& stream, const ConsumerRef& consumer);
  std::string new_name(const StreamSetup& stream) const;
  std::optional<ApiError> apply(ConsumerChange& change,
                                const std::function<Result<store::Ticket>(Consumers&)>& action);
  void mark_unsaved(const ConsumerRef& consumer);

  const Settings& settings_;
  CommitWait& commits_;
  Homes& homes_;
  store::Clock& clock_;
  std::vector<Uncommitted> uncommitted_;  // the latest consumer change of each stream
  // These configurations are in effect although their write has failed, so a repeated request must write again.
  std::vector<std::weak_ptr<const ConsumerSetup>> unsaved_;
};

}  // namespace pipit::js

// ConsumerApi: makes, changes, deletes and looks at the consumers of one account, on their streams'
// reactors, and waits until that is on the disk.
//
// One thread, the worker of the API, except for look_now(), look_at_all() and stats().
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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

// A consumer, and how far it is.
struct ConsumerState {
  ConsumerRef consumer;
  ConsumerReport report;
  uint64_t pending = 0;             // messages that it has still to deliver
  std::optional<Error> fault = {};  // why ConsumerApi::look() could not count them
};

struct StreamStats {
  SetupRef stream;
  std::vector<ConsumerStats> consumers;
};

// How many messages a consumer has still to deliver. Asks the store; any thread.
Result<uint64_t> count_pending(const StreamSetup& stream, const ConsumerReport& report);

class ConsumerApi {
 public:
  ConsumerApi(const Settings& settings, CommitWait& commits, Homes& homes, store::Clock& clock)
      : settings_(settings), commits_(commits), homes_(homes), clock_(clock) {}

  // `request.config.name` is what it is to be called, or empty. Nothing: done. `by_server`: as in HostMessage.
  std::optional<ApiError> create(const SetupRef& stream, ConsumerConfigRequest request,
                                 bool by_server, ConsumerState& out);
  // Lets a new push consumer deliver, behind what was posted to the first reactor before: a program
  // expects the answer to its request before the first message.
  void begin(const SetupRef& stream, const ConsumerRef& consumer);
  // Messages of the stream were deleted. `seq`: the one that a client has deleted; 0: the server has deleted them.
  void messages_went(const SetupRef& stream, uint64_t seq = 0);
  // A purge of `pattern` (empty: of all subjects) is committed. `committed_seq`: of the stream before the purge.
  void purged(const SetupRef& stream, const std::string& pattern, uint64_t committed_seq);
  std::optional<ApiError> unpin(const SetupRef& stream, const ConsumerRef& consumer,
                                const std::string& group);
  // False: it has gone.
  bool look(const SetupRef& stream, const ConsumerRef& consumer, ConsumerState& out);
  // [the reactor of `there`] The same without a wait. False also if look() would have to wait for anything.
  bool look_now(Stream& there, const StreamSetup& stream, const ConsumerRef& consumer,
                ConsumerState& out) const;
  // All of these streams, by the name of the stream, then by their own.
  using Survey = std::map<std::string, std::vector<ConsumerState>, std::less<>>;
  // [a thread that may wait for reactors and the disk] Call settle_all() first, so that earlier publishes count.
  Survey look_at_all(const std::vector<SetupRef>& streams) const;
  void settle_all(const std::vector<SetupRef>& streams);
  // [a thread that may wait for reactors] Cheaper than look_at_all(): it does not ask the store.
  std::vector<StreamStats> stats(const std::vector<SetupRef>& streams) const;
  std::optional<ApiError> remove(const SetupRef& stream, const ConsumerRef& consumer);
  // It begins anew with the message `seq`; 0: behind its ack floor, and `seq` says where that is.
  std::optional<ApiError> reset(const SetupRef& stream, const ConsumerRef& consumer, uint64_t& seq,
                                ConsumerState& out);
  // Updates the figures of `order`.
  std::optional<ApiError> replay(const SetupRef& stream, const ConsumerRef& consumer,
                                 ReplayOrder& order);
  // Nothing: no pause any more.
  std::optional<ApiError> pause(const SetupRef& stream, const ConsumerRef& consumer,
                                std::optional<proto::Timestamp> until);

 private:
  std::optional<ApiError> add(const SetupRef& stream, ConsumerConfig config, ConsumerState& out);
  std::optional<ApiError> update(const SetupRef& stream, const ConsumerRef& old,
                                 ConsumerConfig config);
  std::optional<ApiError> check_room(const ConsumerContext& context, const StreamSetup& stream,
                                     const ConsumerConfig& config) const;
  bool is_heard(const SetupRef& stream, const ConsumerRef& consumer);
  std::string new_name(const StreamSetup& stream) const;
  void settle(const StreamSetup& stream);
  template <class Change>
  std::optional<ApiError> change(const SetupRef& stream, const Change& change);

  const Settings& settings_;
  CommitWait& commits_;
  Homes& homes_;
  store::Clock& clock_;
};

}  // namespace pipit::js

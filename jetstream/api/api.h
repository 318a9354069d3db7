// Api: what the requests to $JS.API do, and what they are answered. Executed one after the other by
// the worker, which may wait for the disk. Which requests there are: the table in api.cc.
#pragma once
#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "jetstream/api/catalogue.h"
#include "jetstream/api/consumer_api.h"
#include "jetstream/api/worker.h"
#include "jetstream/config/settings.h"
#include "jetstream/config/stream_config_json.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/json_writer.h"

namespace pipit::js {

class BackupApi;

// One request at work, with its subject in tokens.
struct ApiCall {
  std::string_view stream, consumer;  // as the subject names them
  std::string_view body, headers;
  proto::JsonWriter& json;    // inside the response's object, behind its type
  std::string_view endpoint;  // the subject behind api::kPrefix
  std::string_view reply;
  bool by_server = false;  // as in HostMessage
  uint64_t from = 0;       // as in HostMessage
};

// Nothing: it went well and the response is written.
using ApiOutcome = std::optional<ApiError>;

class Api {
 public:
  Api(const Settings& settings, Catalogue& catalogue, ConsumerApi& consumers, CommitWait& commits,
      store::Clock& clock)
      : settings_(settings),
        catalogue_(catalogue),
        consumers_(consumers),
        commits_(commits),
        clock_(clock) {}

  // [any thread] Is this subject, as from behind api::kPrefix, one that the worker answers? Others
  // belong to streams and consumers, which listen themselves.
  static bool answers(std::string_view endpoint);
  // [any thread] The response of `endpoint` with nothing but this error.
  static std::string refuse(std::string_view endpoint, const ApiError& error);

  // Is a request with this response told to whoever audits? Not each message that somebody reads.
  static bool is_audited(const ApiRequest& request, std::string_view response);

  // [start] Without it there are no snapshots and restores. Outlives this.
  void set_backups(BackupApi& backups) { backups_ = &backups; }

  // [start] Between two steps of a request that takes long, this worker executes other requests. Outlives the requests.
  void set_worker(Worker& worker) { worker_ = &worker; }

  // [worker] The response; empty: none is due.
  std::string execute(const ApiRequest& request);
  // [the reactor of `there`] The response to CONSUMER.INFO; empty: only execute() can give it.
  std::string consumer_info_now(Stream& there, const StreamSetup& stream,
                                const ConsumerRef& consumer);
  // [worker] The headers that go with it; mostly none.
  std::string take_headers() { return std::exchange(headers_, {}); }
  // [worker] What follows when that has been sent; may be nothing.
  std::function<void()> take_follow_up() { return std::exchange(then_, {}); }

  // [any thread] Since the start.
  uint64_t total() const { return total_.load(std::memory_order_relaxed); }
  uint64_t errors() const { return errors_.load(std::memory_order_relaxed); }

 private:
  friend struct ApiEndpoints;

  ApiOutcome account_info(ApiCall& call);
  // api_streams.cc
  ApiOutcome stream_create(ApiCall& call);
  ApiOutcome stream_update(ApiCall& call);
  ApiOutcome stream_delete(ApiCall& call);
  ApiOutcome stream_info(ApiCall& call);
  ApiOutcome stream_names(ApiCall& call);
  ApiOutcome stream_list(ApiCall& call);
  ApiOutcome stream_purge(ApiCall& call);
  // api_backups.cc
  ApiOutcome stream_snapshot(ApiCall& call);
  ApiOutcome stream_restore(ApiCall& call);
  // api_messages.cc
  ApiOutcome message_get(ApiCall& call);
  ApiOutcome message_delete(ApiCall& call);
  // api_consumers.cc
  ApiOutcome consumer_create(ApiCall& call);
  ApiOutcome consumer_names(ApiCall& call);
  ApiOutcome consumer_list(ApiCall& call);
  ApiOutcome consumer_info(ApiCall& call);
  ApiOutcome consumer_delete(ApiCall& call);
  ApiOutcome consumer_pause(ApiCall& call);
  ApiOutcome consumer_unpin(ApiCall& call);
  ApiOutcome consumer_reset(ApiCall& call);
  ApiOutcome find(const ApiCall& call, SetupRef& stream, ConsumerRef& consumer) const;
  // api_replay.cc
  ApiOutcome replay(ApiCall& call);
  // What is not there.
  ApiOutcome cluster_only(ApiCall& call);
  ApiOutcome not_built(ApiCall& call);
  ApiOutcome unknown(ApiCall& call);

  ApiOutcome find(const ApiCall& call, SetupRef& out) const;
  // Waits until what is under way of the stream is committed: who is told its state finds it.
  void settle(const StreamSetup& stream);
  // admission.cc: checked, and then done.
  ApiOutcome create_checked(std::string_view name, StreamConfigRequest& request, SetupRef& out);
  ApiOutcome update_checked(std::string_view name, StreamConfigRequest& request, SetupRef& out);
  ApiOutcome restore_checked(std::string_view name, StreamConfig config, SetupRef& out);

  const Settings& settings_;
  Catalogue& catalogue_;
  ConsumerApi& consumers_;
  CommitWait& commits_;
  store::Clock& clock_;
  BackupApi* backups_ = nullptr;
  std::string headers_;
  Worker* worker_ = nullptr;
  std::function<void()> then_;
  std::atomic<uint64_t> total_{0}, errors_{0};
};

}  // namespace pipit::js

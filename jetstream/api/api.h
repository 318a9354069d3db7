// Api: what the requests to $JS.API do, and what they are answered. The worker executes them in steps (api_call.h). Only the
// creation, update, deletion and restore of a stream block it until a commit. The table in api.cc lists the requests.
#pragma once
#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "jetstream/api/api_call.h"
#include "jetstream/api/catalogue.h"
#include "jetstream/api/consumer_api.h"
#include "jetstream/api/pending_changes.h"
#include "jetstream/api/worker.h"
#include "jetstream/config/settings.h"
#include "jetstream/config/stream_config_json.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/json_writer.h"

namespace pipit::js {

class BackupApi;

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

  // [start] Call it before the first snapshot or restore. `backups` outlives this.
  void set_backups(BackupApi& backups) { backups_ = &backups; }

  // [start] Between two steps of a request that takes long, this worker executes other requests. Outlives the requests.
  void set_worker(Worker& worker) { worker_ = &worker; }

  // [worker] Call it once for a new request, before the next three functions.
  void arrive(RequestState& state);
  // [worker] True if the request's next step can run now.
  bool is_ready(RequestState& state);
  // [worker] Runs that step.
  void execute(RequestState& state);
  // [worker] Runs all steps of a request and its follow-up, blocks in between, and returns the response. It does not wait for parked
  // requests, so a running server uses it only for requests about whole streams.
  std::string execute(const ApiRequest& request);
  // [the reactor of `there`] The response to CONSUMER.INFO; empty: only execute() can give it.
  std::string consumer_info_now(Stream& there, const StreamSetup& stream,
                                const ConsumerRef& consumer);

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
  void report(ApiCall& call, const StreamSetup& stream, WithServer server,
              const StateDetails* details = nullptr);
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
  // Parks the request until the change is committed. Then `respond` writes the response.
  using Respond = std::function<ApiOutcome(ApiCall&, ConsumerChange&)>;
  ApiOutcome after_commit(ApiCall& call, ConsumerChange change, Respond respond);
  // api_replay.cc
  ApiOutcome replay(ApiCall& call);
  // What is not there.
  ApiOutcome cluster_only(ApiCall& call);
  ApiOutcome unknown(ApiCall& call);

  ApiOutcome find(const ApiCall& call, SetupRef& out) const;
  // True: the request has to wait, and its handler must return without an effect. The handler runs again later.
  bool defers(ApiCall& call);
  // The same, and the request also waits for the commit of the stream's writes and releases that preceded its arrival.
  bool defers_for_writes(ApiCall& call);
  // Finishes the request with an error, because the server is shutting down.
  void abort(RequestState& state);
  void finish(RequestState& state);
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
  Worker* worker_ = nullptr;
  PendingChanges pending_;
  std::string_view purging_;  // the stream whose long purge lets other requests run
  std::atomic<uint64_t> total_{0}, errors_{0};
};

}  // namespace pipit::js

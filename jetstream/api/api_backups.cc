// The API requests that back up and restore streams.
#include "jetstream/api/api.h"
#include "jetstream/api/backup_api.h"
#include "jetstream/api/bounded_users.h"
#include "jetstream/config/consumer_config_check.h"
#include "jetstream/formats/api_types.h"
#include "jetstream/transfer/backup_requests.h"
#include "protocol/subject.h"

namespace pipit::js {

ApiOutcome Api::stream_snapshot(ApiCall& call) {
  if (is_empty_body(call.body)) return api_error(JsErr::bad_request);
  SetupRef stream;
  if (ApiOutcome missing = find(call, stream)) return missing;
  SnapshotRequest request;
  if (const std::string fault = read_snapshot_request(call.body, settings_.strict, request);
      !fault.empty())
    return api_error(JsErr::invalid_json, fault);
  if (!proto::is_valid_literal(request.deliver_subject) ||
      is_reserved_destination(request.deliver_subject))
    return api_error(JsErr::snapshot_deliver_subject_invalid);
  if (ApiOutcome refused = check_destination(call.headers, request.deliver_subject)) return refused;
  if (defers_for_writes(call)) return {};
  BackupApi::Snapshot snapshot;
  if (ApiOutcome failed = backups_->snapshot(
          stream, {request.deliver_subject, request.chunk_size, request.window_size},
          !request.no_consumers, snapshot))
    return failed;
  write_stream_config(call.json.key("config"), stream->config);
  write_archived_state(call.json.key("state"), snapshot.state);
  call.state.follow_up = std::move(snapshot.begin);
  return {};
}

ApiOutcome Api::stream_restore(ApiCall& call) {
  if (is_empty_body(call.body)) return api_error(JsErr::bad_request);
  StreamConfig config;
  if (const std::string fault = read_restore_request(call.body, settings_.strict, config);
      !fault.empty())
    return api_error(JsErr::invalid_json, fault);
  if (ApiOutcome refused = check_restore(call.headers)) return refused;
  SetupRef stream;
  if (ApiOutcome refused = restore_checked(call.stream, std::move(config), stream)) return refused;
  std::string deliver_subject;
  if (ApiOutcome failed = backups_->restore(stream, deliver_subject)) return failed;
  call.json.field("deliver_subject", deliver_subject);
  return {};
}

}  // namespace pipit::js

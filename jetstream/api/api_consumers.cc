// Requests about consumers.
#include <algorithm>
#include <string>

#include "jetstream/api/api.h"
#include "jetstream/api/bounded_users.h"
#include "jetstream/api/consumer_report.h"
#include "jetstream/config/consumer_config_check.h"
#include "jetstream/config/consumer_config_json.h"
#include "jetstream/formats/api_types.h"
#include "jetstream/formats/required_level.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/jetstream/stream_identity.h"
#include "protocol/to_size.h"

namespace pipit::js {
namespace {

constexpr uint64_t kConsumerNamesLimit = 1024, kConsumerListLimit = 256;

void write_place(proto::JsonWriter& json, std::string_view name, const SequencePair& place,
                 int64_t last_ns) {
  json.key(name).begin_object();
  json.field("consumer_seq", place.consumer).field("stream_seq", place.stream);
  if (last_ns != 0) json.field("last_active", proto::format_unix_ns(last_ns));
  json.end_object();
}

}  // namespace

void write_consumer(proto::JsonWriter& json, const Settings& settings, const StreamSetup& stream,
                    const ConsumerState& state, int64_t now_ns, WithServer server,
                    WithConfig config) {
  const ConsumerSetup& consumer = *state.consumer;
  const ConsumerReport& report = state.report;
  const ServerIdentity identity{settings.server_version, kApiLevel};
  json.field("stream_name", stream.name()).field("name", consumer.name());
  json.field("created", proto::format_unix_ns(consumer.created_ns()));
  if (config == WithConfig::yes) {
    // Clients compare the metadata with what they have asked for.
    ConsumerConfig shown = consumer.config();
    shown.metadata.erase(std::string(kPermitKey));
    write_consumer_config(json.key("config"), shown,
                          server == WithServer::yes ? &identity : nullptr);
  }
  write_place(json, "delivered", report.delivered, report.delivered_ns);
  write_place(json, "ack_floor", report.ack_floor, report.acked_ns);
  json.field("num_ack_pending", report.ack_pending).field("num_redelivered", report.redelivered);
  json.field("num_waiting", report.waiting).field("num_pending", state.pending);
  if (report.push_bound) json.field("push_bound", true);
  if (const auto& until = consumer.rules().pause_until; until && until->unix_ns() > now_ns) {
    json.field("paused", true);
    json.field("pause_remaining", until->unix_ns() - now_ns);
  }
  json.field("ts", proto::format_unix_ns(now_ns));
  if (const auto& jobs = report.jobs) {
    json.key("pipit").begin_object().field("given_up", report.given_up);
    json.field("dying", jobs->dying).field("replaying", jobs->replaying);
    json.field("held", jobs->held).field("active_keys", jobs->active_keys);
    if (!jobs->receiver.empty()) json.field("receiver", jobs->receiver);
    if (!jobs->refusal.empty()) json.field("refusal", jobs->refusal);
    json.end_object();
  }
  if (consumer.rules().priority_groups.empty()) return;
  json.key("priority_groups").begin_array().begin_object();
  json.field("group", consumer.rules().priority_groups.front());
  if (!report.pinned.empty()) json.field("pinned_client_id", report.pinned);
  json.field("pinned_ts", proto::format_unix_ns(report.pinned_ns));
  json.end_object().end_array();
}

namespace {

// The names and the filter in the subject of a consumer creation request.
struct NamedInSubject {
  std::string_view stream, consumer, filter;
  bool durable = false;
};

NamedInSubject read_create_subject(std::string_view endpoint) {
  constexpr std::string_view kCreate = "CONSUMER.CREATE.", kDurable = "CONSUMER.DURABLE.CREATE.";
  NamedInSubject named;
  named.durable = endpoint.starts_with(kDurable);
  std::string_view rest = endpoint.substr((named.durable ? kDurable : kCreate).size());
  for (std::string_view* const part : {&named.stream, &named.consumer}) {
    const size_t dot = rest.find('.');
    *part = rest.substr(0, dot);
    rest = dot == rest.npos ? std::string_view() : rest.substr(dot + 1);
  }
  named.filter = rest;
  return named;
}

// Checks that the request's body agrees with its subject, and fills in the consumer's name.
ApiOutcome check_subject(const NamedInSubject& named, ConsumerConfigRequest& request) {
  ConsumerConfig& config = request.config;
  const bool ephemeral = named.consumer.empty();  // the subject names no consumer
  const std::string_view name = ephemeral ? std::string_view(config.name) : named.consumer;
  if (named.stream != request.stream_name) return api_error(JsErr::stream_mismatch);
  if (name.find_first_of("\\/") != name.npos)
    return api_error(JsErr::consumer_name_contains_path_separators);
  if (named.durable && !config.is_durable()) return api_error(JsErr::consumer_durable_not_set);
  if (!ephemeral && config.is_durable() && config.durable_name != name)
    return api_error(JsErr::consumer_durable_not_match_subject);
  if (ephemeral && config.is_durable()) return api_error(JsErr::consumer_ephemeral_with_durable);
  if (!ephemeral) config.name = named.consumer;
  if (named.filter.empty()) return {};
  if (!config.filter_subjects.empty())
    return api_error(JsErr::consumer_multiple_filters_not_allowed);
  if (config.filter_subject != named.filter) return api_error(JsErr::consumer_filter_mismatch);
  return {};
}

// Returns the consumers that listings show, sorted by name.
std::vector<ConsumerRef> listed(const StreamSetup& stream) {
  std::vector<ConsumerRef> all = stream.consumers->all();
  std::erase_if(all, [](const ConsumerRef& each) { return !each->rules().is_counted(); });
  return all;
}

std::string identity_block(std::string_view identity) {
  std::string block;
  proto::append_header(block, kStreamIdentity, identity);
  return block;
}

// A remote mirror or source always uses the same consumer name. In a work queue or interest stream,
// that consumer has to last until the copy is stored, and resumes at its old position. In other
// streams, each request creates a new one. Returns true if an existing consumer resumes.
bool adapt_to_copier(const StreamSetup& stream, const Settings& settings, ConsumerConfig& config) {
  if (!config.direct || !config.sourcing || config.name.empty()) return false;
  if (stream.config.retention == Retention::limits) {
    config.name += '-' + settings.new_id().substr(0, 8);
    return false;
  }
  config.direct = false;
  config.durable_name = config.name;
  config.ack_policy = AckPolicy::flow_control;
  config.ack_wait_ns = config.max_deliver = config.inactive_threshold_ns = 0;
  const ConsumerRef before = stream.consumers->find(config.name);
  if (before == nullptr) return false;
  config.deliver_policy = before->rules().deliver_policy;
  config.opt_start_seq = before->rules().opt_start_seq;
  config.opt_start_time = before->rules().opt_start_time;
  return true;
}

// Selects the page that a request with this offset gets.
std::vector<ConsumerRef> page_of(std::vector<ConsumerRef> all, uint64_t offset, uint64_t limit) {
  all.erase(all.begin(), all.begin() + static_cast<ptrdiff_t>(to_size(offset)));
  if (all.size() > limit) all.resize(to_size(limit));
  return all;
}

// Calls `respond` after the stream has deleted the backlog that the committed change has released.
void after_sweep(RequestState& state, ConsumerChange change,
                 std::function<ApiOutcome(ApiCall&, ConsumerChange&)> respond) {
  state.awaited.set_signal(change.swept);
  // MQTT sessions share a connection, so the sweep of one must not hold back the replies of others.
  state.may_be_overtaken = change.swept != nullptr && state.request.by_server;
  state.then = [change = std::move(change), respond = std::move(respond)](
                   ApiCall& next, const Result<void>&) mutable -> ApiOutcome {
    if (change.swept && *change.swept == Awaited::Event::failed && !next.state.request.by_server)
      return api_error(JsErr::consumer_store_failed,
                       "the change has taken effect, but a disk error keeps the consumer's backlog "
                       "in the stream; the server keeps trying to delete it");
    return respond(next, change);
  };
}

}  // namespace

ApiOutcome Api::after_commit(ApiCall& call, ConsumerChange change, Respond respond) {
  RequestState& state = call.state;
  call.consumer = state.consumer = change.state.consumer->name();
  state.awaited.add(change.ticket, change.stream->ack_when);
  state.may_be_overtaken = change.swept != nullptr && state.request.by_server;
  if (change.swept ||
      (change.is_tentative && change.stream->config.retention == Retention::interest &&
       change.before->filter().patterns() != change.state.consumer->filter().patterns()))
    pending_.set(state, kChangesConsumer | kReleasesBacklog);
  else if (change.ticket != 0)
    pending_.set(state, kChangesConsumer);
  state.then = [this, change = std::move(change), respond = std::move(respond)](
                   ApiCall& next, const Result<void>& committed) mutable -> ApiOutcome {
    if (ApiOutcome failed = consumers_.complete(change, committed)) return failed;
    if (!change.swept) return respond(next, change);
    after_sweep(next.state, std::move(change), std::move(respond));
    return {};
  };
  return {};
}

ApiOutcome Api::consumer_create(ApiCall& call) {
  ConsumerConfigRequest request;
  if (const std::string fault = read_consumer_request(call.body, settings_.strict, request);
      !fault.empty())
    return api_error(JsErr::invalid_json, fault);
  if (requires_higher_level(call.headers)) return api_error(JsErr::required_api_level);
  const NamedInSubject named = read_create_subject(call.endpoint);
  if (ApiOutcome fault = check_subject(named, request)) return fault;
  if (request.config.num_replicas > 1) return api_error(JsErr::replicas_not_supported);
  SetupRef stream;
  if (ApiOutcome missing = find(call, stream)) return missing;
  call.consumer = call.state.consumer = request.config.name;
  // A new consumer must not inherit a released backlog. The requests on a connection of the server come from unrelated MQTT sessions,
  // so their order means nothing.
  if (stream->consumers->find(call.consumer) == nullptr) {
    if (request.config.deliver_policy == DeliverPolicy::newest)
      call.state.earlier_releases.reset();
    else if (!call.state.request.by_server)
      call.state.follows |= kReleasesBacklog;
  }
  // Such a consumer writes nothing, so it would outlive the rollback of an update that has freed its filter.
  if (stream->config.retention == Retention::workqueue && request.config.mem_storage)
    consumers_.await_changes(stream.get(), call.state.earlier_writes);
  if (defers_for_writes(call)) return {};
  // Limits and the filters of a work queue count pending creations and deletions. So a refusal is final only after the connection's
  // own changes have finished, and is held until the changes of others are committed.
  const auto refuse_later = [&](const ApiOutcome& refusal) {
    call.state.follows = kAnyChange;
    if (!defers(call)) consumers_.await_changes(stream.get(), call.state.awaited);
    return refusal;
  };
  if (ApiOutcome fault = bound_consumer(call.headers, settings_.server_id, catalogue_, consumers_,
                                        *stream, request.config))
    return refuse_later(fault);
  // A server that copies the stream compares its identity. Other readers get it if they send the header.
  const bool copies = !request.config.is_counted();
  const auto expected = proto::header_value(call.headers, kStreamIdentity);
  std::string identity = copies || expected ? stream_identity(stream->life_ns()) : std::string();
  if (copies && expected && !expected->empty() && *expected != identity)
    return api_error(JsErr::consumer_identity_mismatch, identity);
  const bool continues = adapt_to_copier(*stream, settings_, request.config);
  ConsumerChange change(stream, stream->consumers->find(request.config.name));
  change.by_server = call.state.request.by_server;
  change.resets = continues && change.before != nullptr;
  if (ApiOutcome fault = consumers_.create(change, std::move(request))) return refuse_later(fault);
  uint64_t behind_acknowledged = 0;
  if (change.resets)
    if (ApiOutcome fault = consumers_.reset(change, behind_acknowledged)) return fault;
  return after_commit(
      call, std::move(change),
      [this, identity = std::move(identity)](ApiCall& next, ConsumerChange& done) -> ApiOutcome {
        ConsumerRef consumer = done.state.consumer;
        if (done.before != nullptr && !done.resets) {
          if (!consumers_.look(done.stream, consumer, done.state))
            return api_error(JsErr::consumer_does_not_exist);
          if (const auto& fault = done.state.fault)
            return api_error(JsErr::consumer_store_failed, fault->text);
        }
        write_consumer(next.json, settings_, *done.stream, done.state, clock_.wall_ns());
        if (!identity.empty()) next.state.headers = identity_block(identity);
        if (consumer->rules().is_push())
          next.state.follow_up = [this, setup = done.stream, push = std::move(consumer)] {
            consumers_.begin(setup, push);
          };
        return {};
      });
}

ApiOutcome Api::find(const ApiCall& call, SetupRef& stream, ConsumerRef& consumer) const {
  if (ApiOutcome missing = find(call, stream)) return missing;
  consumer = stream->consumers->find(call.consumer);
  if (consumer == nullptr) return api_error(JsErr::consumer_not_found);
  return check_owner(call.headers, *consumer);
}

ApiOutcome Api::consumer_names(ApiCall& call) {
  ConsumersRequest request;
  if (is_json_body(call.body))
    if (const std::string fault = read_body(call.body, settings_.strict, request); !fault.empty())
      return api_error(JsErr::invalid_json, fault);
  SetupRef stream;
  if (ApiOutcome missing = find(call, stream)) return missing;
  consumers_.await_changes(stream.get(), call.state.awaited);
  std::vector<ConsumerRef> all = listed(*stream);
  const uint64_t total = all.size();
  const uint64_t offset =
      std::min(static_cast<uint64_t>(std::max<int64_t>(request.offset, 0)), total);
  call.json.field("total", total).field("offset", offset).field("limit", kConsumerNamesLimit);
  call.json.key("consumers").begin_array();
  for (const ConsumerRef& each : page_of(std::move(all), offset, kConsumerNamesLimit))
    call.json.value(each->name());
  call.json.end_array();
  return {};
}

ApiOutcome Api::consumer_list(ApiCall& call) {
  ConsumersRequest request;
  if (is_json_body(call.body))
    if (const std::string fault = read_body(call.body, settings_.strict, request); !fault.empty())
      return api_error(JsErr::invalid_json, fault);
  SetupRef stream;
  if (ApiOutcome missing = find(call, stream)) return missing;
  if (defers_for_writes(call)) return {};
  consumers_.await_changes(stream.get(), call.state.awaited);
  std::vector<ConsumerRef> all = listed(*stream);
  const uint64_t total = all.size();
  const uint64_t offset =
      std::min(static_cast<uint64_t>(std::max<int64_t>(request.offset, 0)), total);
  call.json.field("total", total).field("offset", offset).field("limit", kConsumerListLimit);
  call.json.key("consumers").begin_array();
  for (const ConsumerRef& each : page_of(std::move(all), offset, kConsumerListLimit)) {
    ConsumerState state;
    if (!consumers_.look(stream, each, state)) continue;
    if (state.fault) return stream_error(JsErr::stream_general, *state.fault);
    call.json.begin_object();
    write_consumer(call.json, settings_, *stream, state, clock_.wall_ns(), WithServer::no);
    call.json.end_object();
  }
  call.json.end_array();
  return {};
}

ApiOutcome Api::consumer_info(ApiCall& call) {
  if (!is_empty_body(call.body)) return api_error(JsErr::not_empty_request);
  if (requires_higher_level(call.headers)) return api_error(JsErr::required_api_level);
  SetupRef stream;
  ConsumerRef consumer;
  if (ApiOutcome missing = find(call, stream, consumer)) return missing;
  if (defers_for_writes(call)) return {};
  ConsumerState state;
  if (!consumers_.look(stream, consumer, state)) return api_error(JsErr::consumer_not_found);
  if (state.fault) return stream_error(JsErr::stream_general, *state.fault);
  write_consumer(call.json, settings_, *stream, state, clock_.wall_ns());
  return {};
}

ApiOutcome Api::consumer_delete(ApiCall& call) {
  if (!is_empty_body(call.body)) return api_error(JsErr::not_empty_request);
  SetupRef stream;
  ConsumerRef consumer;
  if (ApiOutcome missing = find(call, stream, consumer)) return missing;
  if (settings_.consumer_guard && !call.state.request.by_server) {
    ApiError refusal = api_error(JsErr::bad_request);
    refusal.description = settings_.consumer_guard(settings_.account, call.stream, call.consumer);
    if (!refusal.description.empty()) return refusal;
  }
  // The store comes first, so that a deletion that fails changes nothing.
  ConsumerChange change(stream, consumer);
  call.state.awaited.add(ConsumerApi::forget(change), stream->ack_when);
  pending_.set(call.state, stream->config.retention == Retention::interest
                               ? kChangesConsumer | kReleasesBacklog
                               : kChangesConsumer);
  call.state.awaits_deletion = true;
  call.state.then = [this, change = std::move(change)](
                        ApiCall& next, const Result<void>& committed) mutable -> ApiOutcome {
    if (!committed) return api_error(JsErr::consumer_store_failed, committed.error().text);
    // The deletion is committed, even if the notes that the consumer has written since cannot be removed.
    if (ApiOutcome fault = consumers_.remove(change, true); fault && change.before->notes() == 0)
      return fault;
    next.state.awaited.add_optional(change.ticket, change.stream->ack_when);
    after_sweep(next.state, std::move(change), [](ApiCall& last, ConsumerChange&) {
      last.json.field("success", true);
      return ApiOutcome();
    });
    return {};
  };
  return {};
}

ApiOutcome Api::consumer_pause(ApiCall& call) {
  PauseRequest request;
  if (is_json_body(call.body))
    if (const std::string fault = read_body(call.body, settings_.strict, request); !fault.empty())
      return api_error(JsErr::invalid_json, fault);
  if (requires_higher_level(call.headers)) return api_error(JsErr::required_api_level);
  SetupRef stream;
  ConsumerRef consumer;
  if (ApiOutcome missing = find(call, stream, consumer)) return missing;
  if (request.until) {
    request.until = proto::in_utc(*request.until);
    if (proto::format_rfc3339(*request.until) == proto::kZeroTime) request.until.reset();
  }
  ConsumerChange change(stream, consumer);
  if (ApiOutcome fault = consumers_.pause(change, request.until)) return fault;
  return after_commit(
      call, std::move(change), [this, until = request.until](ApiCall& next, ConsumerChange&) {
        const int64_t left = until ? until->unix_ns() - clock_.wall_ns() : 0;
        next.json.field("paused", left > 0);
        next.json.field("pause_until",
                        until ? proto::format_rfc3339(*until) : std::string(proto::kZeroTime));
        if (left > 0) next.json.field("pause_remaining", left);
        return ApiOutcome();
      });
}

ApiOutcome Api::consumer_reset(ApiCall& call) {
  ResetRequest request;
  if (!call.body.empty())
    if (const std::string fault = read_body(call.body, request); !fault.empty())
      return api_error(JsErr::invalid_json, fault);
  SetupRef stream;
  ConsumerRef consumer;
  if (ApiOutcome missing = find(call, stream, consumer)) return missing;
  if (defers_for_writes(call)) return {};
  ConsumerChange change(stream, consumer);
  change.by_server = call.state.request.by_server;
  if (ApiOutcome fault = consumers_.reset(change, request.seq)) return fault;
  return after_commit(
      call, std::move(change), [this, seq = request.seq](ApiCall& next, ConsumerChange& done) {
        write_consumer(next.json, settings_, *done.stream, done.state, clock_.wall_ns());
        next.json.field("reset_seq", seq);
        if (proto::header_value(next.headers, kStreamIdentity))
          next.state.headers = identity_block(stream_identity(done.stream->life_ns()));
        return ApiOutcome();
      });
}

ApiOutcome Api::consumer_unpin(ApiCall& call) {
  UnpinRequest request;
  std::string fault =
      call.body.empty() ? "unexpected end of JSON input" : read_body(call.body, request);
  if (fault.empty() && request.group.empty()) fault = "consumer group not specified";
  if (!fault.empty()) return api_error(JsErr::invalid_json, fault);
  if (!is_priority_group(request.group)) return api_error(JsErr::priority_group_invalid);
  SetupRef stream;
  ConsumerRef consumer;
  if (ApiOutcome missing = find(call, stream, consumer)) return missing;
  return consumers_.unpin(stream, consumer, request.group);
}

}  // namespace pipit::js

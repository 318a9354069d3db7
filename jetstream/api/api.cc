#include "jetstream/api/api.h"

#include <iterator>
#include <map>
#include <string>

#include "jetstream/api/consumer_report.h"
#include "jetstream/api/stream_report.h"
#include "jetstream/formats/api_types.h"
#include "jetstream/formats/required_level.h"
#include "protocol/subject.h"

namespace pipit::js {

namespace {

// A request, by its subject behind "$JS.API.": '*' is one token, '>' one or more.
struct Endpoint {
  std::string_view subject;
  std::string_view type;  // of the response, behind kTypePrefix unless it has a dot
  ApiOutcome (Api::*handle)(ApiCall&);
  std::string_view on_error = {};  // members that the response has besides the error
  bool minds_level = false;  // looks itself at the API level that the request wants, or does not
};

constexpr std::string_view kTypePrefix = "io.nats.jetstream.api.v1.";
constexpr std::string_view kConsumerInfoType = "consumer_info_response";

std::string type_of(const Endpoint& endpoint) {
  const bool is_whole = endpoint.type.find('.') != std::string_view::npos;
  return std::string(is_whole ? "" : kTypePrefix).append(endpoint.type);
}

}  // namespace

struct ApiEndpoints {
  static constexpr std::string_view kPage = R"(,"total":0,"offset":0,"limit":0)";
  static constexpr Endpoint kAll[] = {
      {"INFO", "account_info_response", &Api::account_info},
      {"STREAM.CREATE.*", "stream_create_response", &Api::stream_create},
      {"STREAM.UPDATE.*", "stream_update_response", &Api::stream_update},
      {"STREAM.DELETE.*", "stream_delete_response", &Api::stream_delete},
      {"STREAM.INFO.*", "stream_info_response", &Api::stream_info, kPage},
      {"STREAM.NAMES", "stream_names_response", &Api::stream_names,
       R"(,"total":0,"offset":0,"limit":0,"streams":null)"},
      {"STREAM.LIST", "stream_list_response", &Api::stream_list,
       R"(,"total":0,"offset":0,"limit":0,"streams":[])"},
      {"STREAM.PURGE.*", "stream_purge_response", &Api::stream_purge, R"(,"purged":0)"},
      {"STREAM.MSG.GET.*", "stream_msg_get_response", &Api::message_get},
      {"STREAM.MSG.DELETE.*", "stream_msg_delete_response", &Api::message_delete},
      {"STREAM.SNAPSHOT.*", "stream_snapshot_response", &Api::stream_snapshot},
      {"STREAM.RESTORE.*", "stream_restore_response", &Api::stream_restore,
       R"(,"deliver_subject":"")"},
      {"STREAM.PEER.REMOVE.*", "stream_remove_peer_response", &Api::cluster_only, "", true},
      {"STREAM.LEADER.STEPDOWN.*", "stream_leader_stepdown_response", &Api::cluster_only, "", true},
      {"CONSUMER.LEADER.STEPDOWN.*.*", "consumer_leader_stepdown_response", &Api::cluster_only, "",
       true},
      {"STREAM.PEER.EVACUATE.*", "stream_evacuate_peer_response", &Api::cluster_only, "", true},
      {"STREAM.CANCEL_MOVE.*", "stream_cancel_move_response", &Api::cluster_only, "", true},
      {"CONSUMER.PEER.REMOVE.*.*", "consumer_remove_peer_response", &Api::cluster_only, "", true},
      {"CONSUMER.PEER.EVACUATE.*.*", "consumer_evacuate_peer_response", &Api::cluster_only, "",
       true},
      {"CONSUMER.NAMES.*", "consumer_names_response", &Api::consumer_names,
       R"(,"total":0,"offset":0,"limit":0,"consumers":[])"},
      {"CONSUMER.LIST.*", "consumer_list_response", &Api::consumer_list,
       R"(,"total":0,"offset":0,"limit":0,"consumers":[])"},
      {"CONSUMER.INFO.*.*", kConsumerInfoType, &Api::consumer_info, "", true},
      {"CONSUMER.DELETE.*.*", "consumer_delete_response", &Api::consumer_delete},
      {"CONSUMER.CREATE.>", "consumer_create_response", &Api::consumer_create, "", true},
      {"CONSUMER.DURABLE.CREATE.*.*", "consumer_create_response", &Api::consumer_create, "", true},
      {"CONSUMER.PAUSE.*.*", "consumer_pause_response", &Api::consumer_pause,
       R"(,"paused":false,"pause_until":"0001-01-01T00:00:00Z")", true},
      {"CONSUMER.UNPIN.*.*", "consumer_unpin_response", &Api::consumer_unpin},
      {"CONSUMER.RESET.*.*", "consumer_reset_response", &Api::consumer_reset, R"(,"reset_seq":0)"},
      {"PIPIT.REPLAY.*.*.*", "io.pipit.v1.replay_response", &Api::replay},
      {">", "system_response", &Api::unknown},
  };
  static const Endpoint& find(std::string_view endpoint);
  static std::string refuse(const Endpoint& endpoint, const ApiError& error);
};

bool Api::answers(std::string_view endpoint) {
  return endpoint != "DIRECT.GET" && !endpoint.starts_with("DIRECT.GET.") &&
         !endpoint.starts_with("CONSUMER.MSG.NEXT.") && ApiEndpoints::find(endpoint).subject != ">";
}

bool Api::is_audited(const ApiRequest& request, std::string_view response) {
  return !request.subject.starts_with("$JS.API.STREAM.MSG.GET.") ||
         response.find("\"error\":{") != std::string_view::npos;
}

const Endpoint& ApiEndpoints::find(std::string_view endpoint) {
  for (const Endpoint& each : kAll)
    if (each.subject != ">" && proto::matches(each.subject, endpoint)) return each;
  return *std::rbegin(kAll);
}

std::string ApiEndpoints::refuse(const Endpoint& endpoint, const ApiError& error) {
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object().field("type", type_of(endpoint));
  json.key("error");
  write_api_error(json, error);
  return text.append(endpoint.on_error).append("}");
}

std::string Api::refuse(std::string_view endpoint, const ApiError& error) {
  return ApiEndpoints::refuse(ApiEndpoints::find(endpoint), error);
}

std::string Api::execute(const ApiRequest& request) {
  const std::string_view endpoint = std::string_view(request.subject).substr(api::kPrefix.size());
  const Endpoint* const found = &ApiEndpoints::find(endpoint);
  total_.fetch_add(1, std::memory_order_relaxed);
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object().field("type", type_of(*found));
  ApiCall call{{},          {},       request.body,  request.headers,
               json,        endpoint, request.reply, request.by_server,
               request.from};
  proto::Tokens wanted, given;
  if (found->subject != ">" && wanted.split(found->subject) && given.split(endpoint))
    for (size_t i = 0; i < wanted.size(); ++i)
      if (wanted[i] == "*" || wanted[i] == ">") {
        (call.stream.empty() ? call.stream : call.consumer) = given[i];
      }
  ApiOutcome outcome;
  if (!found->minds_level && requires_higher_level(request.headers))
    outcome = api_error(JsErr::required_api_level);
  if (!outcome) outcome = (this->*found->handle)(call);
  if (!outcome) {
    json.end_object();
    return text;
  }
  errors_.fetch_add(1, std::memory_order_relaxed);
  return ApiEndpoints::refuse(*found, *outcome);
}

std::string Api::consumer_info_now(Stream& there, const StreamSetup& stream,
                                   const ConsumerRef& consumer) {
  ConsumerState state;
  if (!consumers_.look_now(there, stream, consumer, state)) return {};
  total_.fetch_add(1, std::memory_order_relaxed);
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object().field("type", std::string(kTypePrefix) + std::string(kConsumerInfoType));
  write_consumer(json, settings_, stream, state, clock_.wall_ns());
  json.end_object();
  return text;
}

ApiOutcome Api::find(const ApiCall& call, SetupRef& out) const {
  out = catalogue_.find(call.stream);
  if (out != nullptr) {
    const bool needs_consumers =
        !call.endpoint.starts_with("STREAM.") || call.endpoint.starts_with("STREAM.SNAPSHOT.");
    if (const std::string fault = needs_consumers ? out->consumers->fault() : ""; !fault.empty())
      return api_error(JsErr::stream_general,
                       "the consumers of the stream cannot be read: " + fault);
    return {};
  }
  if (const auto* const there = catalogue_.find_set_aside(call.stream)) return there->error;
  return api_error(JsErr::stream_not_found);
}

void Api::settle(const StreamSetup& stream) {
  commits_.begin();
  // What fails is taken back; then that is its state.
  if (const auto state = stream.store->state(stream.id))
    (void)commits_.wait(state.value().ticket, stream.ack_when);
}

ApiOutcome Api::account_info(ApiCall& call) {
  const Usage usage = catalogue_.totals();
  proto::JsonWriter& json = call.json;
  const auto write = [&json](const Usage& used, const AccountLimits& limits) {
    write_usage(json, used);
    json.field("streams", used.streams).field("consumers", used.consumers);
    json.key("limits").begin_object();
    json.field("max_memory", limits.max_memory).field("max_storage", limits.max_storage);
    json.field("max_streams", limits.max_streams).field("max_consumers", limits.max_consumers);
    json.field("max_ack_pending", limits.max_ack_pending);
    json.field("memory_max_stream_bytes", limits.memory_max_stream_bytes);
    json.field("storage_max_stream_bytes", limits.storage_max_stream_bytes);
    json.field("max_bytes_required", limits.max_bytes_required).end_object();
  };
  const std::map<std::string, AccountLimits> tiers = settings_.account_tiers();
  constexpr AccountLimits kInTiers{0, 0, 0, 0, 0, 0, 0, false};
  write(usage, tiers.empty() ? settings_.account_limits() : kInTiers);
  if (!settings_.domain.empty()) json.field("domain", settings_.domain);
  // This request is counted when it has been answered.
  json.key("api").begin_object().field("level", kApiLevel);
  json.field("total", total() - 1).field("errors", errors()).end_object();
  if (tiers.empty()) return {};
  json.key("tiers").begin_object();
  for (const auto& [name, limits] : tiers) {
    json.key(name).begin_object();
    write(name == "R1" ? usage : Usage{}, limits);
    json.end_object();
  }
  json.end_object();
  return {};
}

ApiOutcome Api::cluster_only(ApiCall&) { return api_error(JsErr::cluster_required); }

ApiOutcome Api::not_built(ApiCall&) {
  return ApiError{501, 0, "not built yet in this version of pipit"};
}

ApiOutcome Api::unknown(ApiCall&) { return api_error(JsErr::bad_request); }

}  // namespace pipit::js

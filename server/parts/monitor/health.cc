#include "server/parts/monitor/health.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "protocol/errors.h"
#include "protocol/json_writer.h"
#include "protocol/quote.h"
#include "server/broker/broker.h"
#include "server/broker/operator_service.h"
#include "server/parts/monitor/hang_watch.h"
#include "server/parts/monitor/health_reasons.h"
#include "server/parts/monitor/monitor_accounts.h"
#include "server/parts/monitor/status_sources.h"
#include "server/parts/monitor/stream_reports.h"

namespace pipit {
namespace {

struct HealthzError {
  const char* kind;  // of one of the errors in detail
  std::string text;
  std::string account = {}, stream = {}, consumer = {};  // what is named in detail
  bool unavailable = false;                              // as what is of JetStream
};

// Without details only the first.
std::string render(bool details, const std::vector<HealthzError>& troubles) {
  std::string out;
  proto::JsonWriter w(out);
  w.begin_object();
  if (!details) {
    const std::string_view kind = troubles.front().kind;
    const bool of_jetstream = kind != "BAD_REQUEST" && kind != "CONNECTION";
    w.field("status", of_jetstream || troubles.front().unavailable ? "unavailable" : "error");
    w.field("error", troubles.front().text).end_object();
    return out;
  }
  w.field("status", "error").key("errors").begin_array();
  for (const HealthzError& each : troubles) {
    w.begin_object().field("type", each.kind);
    if (!each.account.empty()) w.field("account", each.account);
    if (!each.stream.empty()) w.field("stream", each.stream);
    if (!each.consumer.empty()) w.field("consumer", each.consumer);
    w.field("error", each.text).end_object();
  }
  w.end_array().end_object();
  return out;
}

// What is wrong with what is asked for: with all, or with one account or stream.
std::vector<HealthzError> troubles_of(const Broker& broker, const MonitorQuery& query) {
  std::vector<HealthzError> troubles;
  for (const HealthReason& reason : judge_health(broker)) {
    const bool of_stream = reason.kind == HealthReason::Kind::stream;
    if (of_stream && !query.account.empty() && reason.account != query.account) continue;
    if (of_stream && !query.stream.empty() && reason.stream != query.stream) continue;
    troubles.push_back(
        {of_stream ? "STREAM" : "JETSTREAM", reason.text, reason.account, reason.stream});
  }
  return troubles;
}

}  // namespace

bool is_healthy(const Broker& broker) {
  return !broker.lame_duck.load(std::memory_order_relaxed) &&
         !broker.hangs->look().has_stuck_reactor() && judge_health(broker).empty();
}

Health health_of(const StatusSources& sources, const MonitorQuery& query) {
  const Broker& broker = sources.broker;
  const auto answer_all = [&broker, &query](int status, const std::vector<HealthzError>& troubles) {
    std::string line = "Healthcheck failed: ";
    proto::append_quoted(line, troubles.front().text);
    broker.log.line(LogLevel::warning, line);
    return Health{status, render(query.details, troubles)};
  };
  const auto answer = [&answer_all](int status, HealthzError trouble) {
    return answer_all(status, {std::move(trouble)});
  };
  const auto missing = [](std::string_view one, std::string_view of) {
    return '"' + std::string(one) + "\" must not be empty when checking " + std::string(of) +
           " health";
  };
  if (!query.stream.empty() && query.account.empty())
    return answer(400, {"BAD_REQUEST", missing("account", "stream")});
  if (!query.consumer.empty() && query.stream.empty())
    return answer(400, {"BAD_REQUEST", missing("stream", "consumer")});
  if (broker.lame_duck.load(std::memory_order_relaxed)) {
    const bool websocket = broker.options.websocket.enabled();
    return answer(
        500, {"CONNECTION", std::string("failed to be ready for connections after 1ms: server") +
                                (websocket ? ", websocket" : "")});
  }
  if (const Hangs hangs = broker.hangs->look(); hangs.has_stuck_reactor())
    return answer(503,
                  {.kind = "CONNECTION", .text = hangs.reasons.front().text, .unavailable = true});
  if (broker.imports_store && !query.enabled_only)
    return answer(503, {"JETSTREAM", "JetStream is importing the store of a nats-server"});
  if (query.leaf_remotes && sources.lost_remotes) {
    std::vector<HealthzError> troubles;
    for (const std::string& lost : sources.lost_remotes())
      troubles.push_back({.kind = "CONNECTION", .text = lost, .unavailable = true});
    if (!troubles.empty()) return answer_all(503, troubles);
  }
  // This check is optional, because a restart does not help.
  if (query.operators_valid && broker.operators != nullptr) {
    const std::vector<OperatorValidity> all = broker.operators->validities();
    if (!all.empty() &&
        std::ranges::none_of(all, [](const auto& one) { return one.fault.empty(); }))
      return answer(503, {.kind = "CONNECTION",
                          .text = std::ranges::max(all, {}, &OperatorValidity::expires).fault,
                          .unavailable = true});
  }
  const Health ok{200, "{\"status\":\"ok\"}"};
  // A server whose disk is full has to be reached by those who make room.
  if (broker.streams == nullptr || query.server_only) return ok;

  if (!query.account.empty() && has_expired(broker, query.account))
    return answer(
        503, {"ACCOUNT", "JetStream account '" + query.account + "' is expired", query.account});
  if (!query.account.empty() && !broker.streams->has(query.account, {}, {}))
    return answer(
        404, {"ACCOUNT", "JetStream account \"" + query.account + "\" not found", query.account});
  if (const std::vector<HealthzError> troubles = troubles_of(broker, query); !troubles.empty())
    return answer_all(503, troubles);
  const std::string on_account = " on account \"" + query.account + '"';
  if (!query.stream.empty() && !broker.streams->has(query.account, query.stream, {}))
    return answer(404,
                  {"STREAM", "JetStream stream \"" + query.stream + "\" not found" + on_account,
                   query.account, query.stream});
  if (!query.consumer.empty() && !broker.streams->has(query.account, query.stream, query.consumer))
    return answer(404, {"CONSUMER",
                        "JetStream consumer \"" + query.consumer + "\" not found for stream \"" +
                            query.stream + '"' + on_account,
                        query.account, query.stream, query.consumer});
  return ok;
}

}  // namespace pipit

#include "server/parts/monitor/system/request_options.h"

#include <algorithm>

#include "protocol/json_reader.h"
#include "server/broker/settings.h"

namespace pipit {
namespace {

using Json = proto::JsonReader;
using O = RequestOptions;
using Field = proto::JsonField<O>;
template <size_t N>
using Fields = const Field (&)[N];

constexpr Field kOfFilter[] = {{"server_name", [](Json& json, O& o) { json.read(o.server_name); }},
                               {"cluster", [](Json& json, O& o) { json.read(o.cluster); }},
                               {"host", [](Json& json, O& o) { json.read(o.host); }},
                               {"exact_match", [](Json& json, O& o) { json.read(o.exact_match); }},
                               {"tags", [](Json& json, O& o) { json.read(o.tags); }},
                               {"domain", [](Json& json, O& o) { json.read(o.domain); }}};

constexpr Field kOfConnz[] = {
    {"sort", [](Json& json, O& o) { json.read(o.query.sort); }},
    {"auth", [](Json& json, O& o) { json.read(o.query.auth); }},
    {"subscriptions", [](Json& json, O& o) { json.read(o.query.subs); }},
    {"subscriptions_detail", [](Json& json, O& o) { json.read(o.query.subs_detail); }},
    {"offset", [](Json& json, O& o) { json.read(o.query.offset, "int"); }},
    {"limit", [](Json& json, O& o) { json.read(o.query.limit, "int"); }},
    {"cid", [](Json& json, O& o) { json.read(o.query.cid); }},
    {"mqtt_client", [](Json& json, O& o) { json.read(o.query.mqtt_client); }},
    {"state", [](Json& json, O& o) { json.read(o.state, "server.ConnState"); }},
    {"user", [](Json& json, O& o) { json.read(o.query.user); }},
    {"acc", [](Json& json, O& o) { json.read(o.query.account); }},
    {"filter_subject", [](Json& json, O& o) { json.read(o.query.filter_subject); }}};

constexpr Field kOfSubsz[] = {
    {"offset", [](Json& json, O& o) { json.read(o.query.offset, "int"); }},
    {"limit", [](Json& json, O& o) { json.read(o.query.limit, "int"); }},
    {"subscriptions", [](Json& json, O& o) { json.read(o.query.subs); }},
    {"account", [](Json& json, O& o) { json.read(o.query.account); }},
    {"test", [](Json& json, O& o) { json.read(o.query.test); }}};

constexpr Field kOfJsz[] = {
    {"account", [](Json& json, O& o) { json.read(o.query.account); }},
    {"accounts", [](Json& json, O& o) { json.read(o.query.accounts); }},
    {"streams", [](Json& json, O& o) { json.read(o.query.streams); }},
    {"consumer", [](Json& json, O& o) { json.read(o.query.consumers); }},
    {"direct_consumer", [](Json& json, O& o) { json.read(o.query.direct_consumers); }},
    {"config", [](Json& json, O& o) { json.read(o.query.config); }},
    {"raft", [](Json& json, O& o) { json.read(o.query.raft); }},
    {"offset", [](Json& json, O& o) { json.read(o.query.offset, "int"); }},
    {"limit", [](Json& json, O& o) { json.read(o.query.limit, "int"); }}};

constexpr Field kOfHealthz[] = {
    {"js-server-only", [](Json& json, O& o) { json.read(o.query.server_only); }},
    {"js-enabled-only", [](Json& json, O& o) { json.read(o.query.enabled_only); }},
    {"js-enabled", [](Json& json, O& o) { json.read(o.query.enabled_only); }},
    {"leaf-remotes-connected", [](Json& json, O& o) { json.read(o.query.leaf_remotes); }},
    {"operators-valid", [](Json& json, O& o) { json.read(o.query.operators_valid); }},
    {"account", [](Json& json, O& o) { json.read(o.query.account); }},
    {"stream", [](Json& json, O& o) { json.read(o.query.stream); }},
    {"consumer", [](Json& json, O& o) { json.read(o.query.consumer); }},
    {"details", [](Json& json, O& o) { json.read(o.query.details); }}};

constexpr Field kOfLeafz[] = {{"subscriptions", [](Json& json, O& o) { json.read(o.query.subs); }},
                              {"account", [](Json& json, O& o) { json.read(o.query.account); }}};

constexpr Field kOfAccountz[] = {{"account", [](Json& json, O& o) { json.read(o.query.account); }}};
constexpr Field kOfAccstatz[] = {
    {"accounts", [](Json& json, O& o) { json.read(o.query.only_accounts); }},
    {"include_unused", [](Json& json, O& o) { json.read(o.query.unused); }}};
constexpr Field kOfClient[] = {{"cid", [](Json& json, O& o) { json.read(o.cid); }}};

template <size_t N>
std::string read_as(std::string_view type, Fields<N> own, std::string_view body, O& out) {
  std::vector<Field> all(std::begin(kOfFilter), std::end(kOfFilter));
  all.insert(all.end(), std::begin(own), std::end(own));
  return proto::read_json_request(body, false, out, proto::JsonShape<O>{type, all});
}

std::string read(MonitorPage page, std::string_view body, O& out) {
  switch (page) {
    case MonitorPage::connz:
      return read_as("ConnzEventOptions", kOfConnz, body, out);
    case MonitorPage::subsz:
      return read_as("SubszEventOptions", kOfSubsz, body, out);
    case MonitorPage::jsz:
    case MonitorPage::account_jsz:
      return read_as("JszEventOptions", kOfJsz, body, out);
    case MonitorPage::healthz:
      return read_as("HealthzEventOptions", kOfHealthz, body, out);
    case MonitorPage::leafz:
      return read_as("LeafzEventOptions", kOfLeafz, body, out);
    case MonitorPage::accountz:
      return read_as("AccountzEventOptions", kOfAccountz, body, out);
    case MonitorPage::accstatz:
      return read_as("AccountStatzEventOptions", kOfAccstatz, body, out);
    default:
      return read_as("EventFilterOptions", kOfClient, body, out);
  }
}

}  // namespace

std::string read_request_options(MonitorPage page, std::string_view body, RequestOptions& out) {
  if (std::string fault = read(page, body, out); !fault.empty()) return fault;
  MonitorQuery& query = out.query;
  query.state = out.state == 1   ? ConnState::closed
                : out.state == 2 ? ConnState::all
                                 : ConnState::open;
  if (query.sort.empty()) query.sort = MonitorQuery().sort;
  complete(query);
  return {};
}

bool RequestOptions::means(const Settings& settings) const {
  const auto fits = [this](const std::string& wanted, const std::string& own) {
    return wanted.empty() || (exact_match ? wanted == own : own.find(wanted) != std::string::npos);
  };
  const std::vector<std::string>& own = settings.options.server_tags;
  return fits(server_name, settings.tcp_info.server_name) && fits(host, settings.tcp_info.host) &&
         fits(cluster, settings.tcp_info.cluster) &&
         (domain.empty() || domain == settings.tcp_info.domain) &&
         std::ranges::all_of(tags, [&own](const std::string& tag) {
           return std::ranges::find(own, tag) != own.end();
         });
}

}  // namespace pipit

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

constexpr std::string_view kFilter = "EventFilterOptions";
constexpr Field kOfFilter[] = {
    {"server_name", [](Json& json, O& o) { json.read(o.server_name); }, kFilter},
    {"cluster", [](Json& json, O& o) { json.read(o.cluster); }, kFilter},
    {"host", [](Json& json, O& o) { json.read(o.host); }, kFilter},
    {"exact_match", [](Json& json, O& o) { json.read(o.exact_match); }, kFilter},
    {"tags", [](Json& json, O& o) { json.read(o.tags); }, kFilter},
    {"domain", [](Json& json, O& o) { json.read(o.domain); }, kFilter}};

constexpr std::string_view kConnz = "ConnzOptions";
constexpr Field kOfConnz[] = {
    {"sort", [](Json& json, O& o) { json.read(o.query.sort); }, kConnz},
    {"auth", [](Json& json, O& o) { json.read(o.query.auth); }, kConnz},
    {"subscriptions", [](Json& json, O& o) { json.read(o.query.subs); }, kConnz},
    {"subscriptions_detail", [](Json& json, O& o) { json.read(o.query.subs_detail); }, kConnz},
    {"offset", [](Json& json, O& o) { json.read(o.query.offset, "int"); }, kConnz},
    {"limit", [](Json& json, O& o) { json.read(o.query.limit, "int"); }, kConnz},
    {"cid", [](Json& json, O& o) { json.read(o.query.cid); }, kConnz},
    {"mqtt_client", [](Json& json, O& o) { json.read(o.query.mqtt_client); }, kConnz},
    {"state", [](Json& json, O& o) { json.read(o.state, "server.ConnState"); }, kConnz},
    {"user", [](Json& json, O& o) { json.read(o.query.user); }, kConnz},
    {"acc", [](Json& json, O& o) { json.read(o.query.account); }, kConnz},
    {"filter_subject", [](Json& json, O& o) { json.read(o.query.filter_subject); }, kConnz}};

constexpr std::string_view kSubsz = "SubszOptions";
constexpr Field kOfSubsz[] = {
    {"offset", [](Json& json, O& o) { json.read(o.query.offset, "int"); }, kSubsz},
    {"limit", [](Json& json, O& o) { json.read(o.query.limit, "int"); }, kSubsz},
    {"subscriptions", [](Json& json, O& o) { json.read(o.query.subs); }, kSubsz},
    {"account", [](Json& json, O& o) { json.read(o.query.account); }, kSubsz},
    {"test", [](Json& json, O& o) { json.read(o.query.test); }, kSubsz}};

constexpr std::string_view kJsz = "JSzOptions";
constexpr Field kOfJsz[] = {
    {"account", [](Json& json, O& o) { json.read(o.query.account); }, kJsz},
    {"accounts", [](Json& json, O& o) { json.read(o.query.accounts); }, kJsz},
    {"streams", [](Json& json, O& o) { json.read(o.query.streams); }, kJsz},
    {"consumer", [](Json& json, O& o) { json.read(o.query.consumers); }, kJsz},
    {"direct_consumer", [](Json& json, O& o) { json.read(o.query.direct_consumers); }, kJsz},
    {"config", [](Json& json, O& o) { json.read(o.query.config); }, kJsz},
    {"raft", [](Json& json, O& o) { json.read(o.query.raft); }, kJsz},
    {"offset", [](Json& json, O& o) { json.read(o.query.offset, "int"); }, kJsz},
    {"limit", [](Json& json, O& o) { json.read(o.query.limit, "int"); }, kJsz}};

constexpr std::string_view kHealthz = "HealthzOptions";
constexpr Field kOfHealthz[] = {
    {"js-server-only", [](Json& json, O& o) { json.read(o.query.server_only); }, kHealthz},
    {"js-enabled-only", [](Json& json, O& o) { json.read(o.query.enabled_only); }, kHealthz},
    {"js-enabled", [](Json& json, O& o) { json.read(o.query.enabled_only); }, kHealthz},
    {"leaf-remotes-connected", [](Json& json, O& o) { json.read(o.query.leaf_remotes); }, kHealthz},
    {"account", [](Json& json, O& o) { json.read(o.query.account); }, kHealthz},
    {"stream", [](Json& json, O& o) { json.read(o.query.stream); }, kHealthz},
    {"consumer", [](Json& json, O& o) { json.read(o.query.consumer); }, kHealthz},
    {"details", [](Json& json, O& o) { json.read(o.query.details); }, kHealthz}};

constexpr std::string_view kLeafz = "LeafzOptions";
constexpr Field kOfLeafz[] = {
    {"subscriptions", [](Json& json, O& o) { json.read(o.query.subs); }, kLeafz},
    {"account", [](Json& json, O& o) { json.read(o.query.account); }, kLeafz}};

constexpr Field kOfAccountz[] = {
    {"account", [](Json& json, O& o) { json.read(o.query.account); }, "AccountzOptions"}};
constexpr std::string_view kAccstatz = "AccountStatzOptions";
constexpr Field kOfAccstatz[] = {
    {"accounts", [](Json& json, O& o) { json.read(o.query.only_accounts); }, kAccstatz},
    {"include_unused", [](Json& json, O& o) { json.read(o.query.unused); }, kAccstatz}};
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

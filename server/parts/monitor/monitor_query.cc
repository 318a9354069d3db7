#include "server/parts/monitor/monitor_query.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "protocol/ascii.h"
#include "protocol/errors.h"
#include "protocol/quote.h"
#include "transport/http/head.h"

namespace pipit {
namespace {

constexpr int64_t kDefaultLimit = 1024;
constexpr size_t kMaxPrefix = 64;

bool is_sort_option(std::string_view text) {
  constexpr std::array<std::string_view, 14> kOptions = {
      "cid",        "start", "subs", "pending", "msgs_to", "msgs_from", "bytes_to",
      "bytes_from", "last",  "idle", "uptime",  "stop",    "reason",    "rtt"};
  return std::find(kOptions.begin(), kOptions.end(), text) != kOptions.end();
}

// Reads values as Go's strconv does and complains in its words. The first complaint stays, so the
// order of the calls is the order in which nats-server looks at the parameters.
class QueryReader {
 public:
  QueryReader(std::string_view query, std::string& error)
      : pairs_(net::parse_query(query)), error_(error) {}

  // Of equal names the first counts; absent is empty.
  std::string_view text(std::string_view name) const {
    for (const auto& [key, value] : pairs_)
      if (key == name) return value;
    return {};
  }

  // An empty value is false.
  bool boolean(std::string_view name) {
    const std::string_view value = text(name);
    for (std::string_view yes : {"1", "t", "T", "TRUE", "true", "True"})
      if (value == yes) return true;
    for (std::string_view no : {"", "0", "f", "F", "FALSE", "false", "False"})
      if (value == no) return false;
    complain("boolean", name, "ParseBool", std::errc::invalid_argument);
    return false;
  }

  // An empty value is 0. Only signed numbers may have a sign.
  int64_t integer(std::string_view name) { return number<int64_t>(name, "int", "Atoi"); }
  uint64_t cardinal(std::string_view name) { return number<uint64_t>(name, "uint64", "ParseUint"); }

 private:
  template <class T>
  T number(std::string_view name, std::string_view kind, std::string_view function) {
    std::string_view value = text(name);
    if (value.empty()) return 0;
    if (std::is_signed_v<T> && value.front() == '+' && !value.substr(1).starts_with('-'))
      value.remove_prefix(1);
    T parsed = 0;
    const auto [end, status] = std::from_chars(value.data(), value.data() + value.size(), parsed);
    if (end != value.data() + value.size())
      complain(kind, name, function, std::errc::invalid_argument);
    else if (status != std::errc())
      complain(kind, name, function, status);
    return parsed;
  }

  void complain(std::string_view kind, std::string_view name, std::string_view function,
                std::errc why) {
    if (!error_.empty()) return;
    error_.append("Error decoding ").append(kind).append(" for '").append(name);
    error_.append("': strconv.").append(function).append(": parsing ");
    proto::append_quoted(error_, text(name));
    error_ += why == std::errc::result_out_of_range ? ": value out of range" : ": invalid syntax";
  }

  const std::vector<std::pair<std::string, std::string>> pairs_;
  std::string& error_;
};

void read_connz(QueryReader& read, MonitorQuery& q, std::string& error) {
  q.auth = read.boolean("auth");
  q.subs_detail = proto::lowered(read.text("subs")) == "detail";
  if (!q.subs_detail) q.subs = read.boolean("subs");
  q.offset = read.integer("offset");
  q.limit = read.integer("limit");
  q.cid = read.cardinal("cid");
  if (!error.empty()) return;
  const std::string state = proto::lowered(read.text("state"));
  if (state == "closed")
    q.state = ConnState::closed;
  else if (state == "any" || state == "all")
    q.state = ConnState::all;
  else if (!state.empty() && state != "open") {
    error = "Error decoding state for " + std::string(read.text("state"));
    return;
  }
  q.user = read.text("user");
  q.mqtt_client = read.text("mqtt_client");
  q.account = read.text("acc");
  if (const std::string_view sort = read.text("sort"); !sort.empty()) q.sort = sort;
  error = fault_of_connz(q);
}

void read_subsz(QueryReader& read, MonitorQuery& q) {
  q.subs = read.boolean("subs");
  q.offset = read.integer("offset");
  q.limit = read.integer("limit");
  q.test = read.text("test");
  q.account = read.text("acc");
}

void read_metrics(QueryReader& read, MonitorQuery& q, std::string& error) {
  q.accounts = q.streams = q.consumers = true;
  q.connections = read.boolean("connections");
  q.limit = read.integer("limit");
  q.prefix = read.text("prefix");
  const auto fits = [](char c) {
    return (proto::lower(c) >= 'a' && proto::lower(c) <= 'z') || proto::is_digit(c) || c == '_';
  };
  if (q.prefix.size() > kMaxPrefix || !std::ranges::all_of(q.prefix, fits) ||
      (!q.prefix.empty() && proto::is_digit(q.prefix.front())))
    error = "invalid prefix of metrics: " + q.prefix;
}

// One server leads all that it has.
void read_jsz(QueryReader& read, MonitorQuery& q) {
  q.accounts = read.boolean("accounts");
  q.streams = read.boolean("streams");
  q.consumers = read.boolean("consumers");
  q.direct_consumers = read.boolean("direct-consumers");
  q.config = read.boolean("config");
  q.offset = read.integer("offset");
  q.limit = read.integer("limit");
  q.raft = read.boolean("raft");
  for (std::string_view name : {"leader-only", "stream-leader-only"}) read.boolean(name);
  q.account = read.text("acc");
}

}  // namespace

std::optional<MonitorQuery> parse_monitor_query(MonitorPage page, std::string_view query,
                                                std::string& error) {
  error.clear();
  MonitorQuery q;
  QueryReader read(query, error);
  switch (page) {
    case MonitorPage::varz:
    case MonitorPage::routez:
    case MonitorPage::gatewayz:
    case MonitorPage::statsz:
    case MonitorPage::account_info:
    case MonitorPage::account_jsz:
    case MonitorPage::account_conns:
      break;
    case MonitorPage::leafz:
      q.account = read.text("acc");
      q.subs = read.boolean("subs");
      break;
    case MonitorPage::accountz:
      q.account = read.text("acc");
      break;
    case MonitorPage::accstatz:
      q.unused = read.boolean("unused");
      break;
    case MonitorPage::connz:
      read_connz(read, q, error);
      break;
    case MonitorPage::subsz:
      read_subsz(read, q);
      break;
    case MonitorPage::jsz:
      read_jsz(read, q);
      break;
    case MonitorPage::metrics:
      read_metrics(read, q, error);
      break;
    case MonitorPage::healthz:
      q.account = read.text("account");
      q.stream = read.text("stream");
      q.consumer = read.text("consumer");
      for (std::string_view name : {"js-enabled", "js-enabled-only"})
        if (read.boolean(name)) q.enabled_only = true;
      q.server_only = read.boolean("js-server-only");
      read.boolean("js-meta-only");  // there is no such thing
      q.leaf_remotes = read.boolean("leaf-remotes-connected");
      q.operators_valid = read.boolean("operators-valid");
      q.details = read.boolean("details");
      break;
  }
  if (!error.empty()) return std::nullopt;
  complete(q);
  return q;
}

void complete(MonitorQuery& query) {
  query.offset = std::max<int64_t>(query.offset, 0);
  if (query.limit <= 0) query.limit = kDefaultLimit;
  if (query.cid > 0) query.limit = 1;
  query.server_only = query.server_only || query.enabled_only;
  query.streams = query.streams || query.consumers;
  query.accounts = query.accounts || (query.streams && query.account.empty());
}

std::string fault_of_connz(const MonitorQuery& query) {
  if (!is_sort_option(query.sort)) return "invalid sorting option: " + query.sort;
  if ((query.sort == "stop" || query.sort == "reason") && query.state != ConnState::closed)
    return "sort by " + query.sort + " only valid on closed connections";
  if (query.filters_subjects() && query.account.empty())
    return "filter by subject only valid with account filtering";
  return {};
}

}  // namespace pipit

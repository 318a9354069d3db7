#include "protocol/connect_info.h"

#include <algorithm>

#include "protocol/json_reader.h"
#include "protocol/json_writer.h"

namespace pipit::proto {
namespace {

template <auto Member>
void read_member(JsonReader& json, Connect& connect) {
  json.read(connect.*Member);
}
void read_ignored_text(JsonReader& json, Connect&) {
  std::string ignored;
  json.read(ignored);
}
void read_ignored_object(JsonReader& json, Connect&) {
  const std::string_view value = json.raw();
  if (!value.starts_with('{') && value != "null") json.abort("no object");
}

constexpr JsonField<Connect> kConnectFields[] = {
    {"verbose", read_member<&Connect::verbose>},
    {"pedantic", read_member<&Connect::pedantic>},
    {"echo", read_member<&Connect::echo>},
    {"headers", read_member<&Connect::headers>},
    {"no_responders", read_member<&Connect::no_responders>},
    {"tls_required", read_member<&Connect::tls_required>},
    {"protocol", [](JsonReader& json, Connect& connect) { json.read(connect.protocol); }},
    {"user", read_member<&Connect::user>},
    {"pass", read_member<&Connect::password>},
    {"auth_token", read_member<&Connect::auth_token>},
    {"nkey", read_member<&Connect::nkey>},
    {"sig", read_member<&Connect::signature>},
    {"jwt", read_member<&Connect::jwt>},
    {"name", read_member<&Connect::name>},
    {"lang", read_member<&Connect::lang>},
    {"version", read_member<&Connect::version>},
    {"account", read_member<&Connect::account>},
    {"new_account", read_member<&Connect::new_account>},
    {"proxy_sig", read_member<&Connect::proxy_signature>},
    {"keep_subscriptions", read_member<&Connect::keep_subscriptions>},
    // Fields of routes and leaf nodes have no meaning here, but their types are checked.
    {"remote_account", read_ignored_text},
    {"import", read_ignored_object},
    {"export", read_ignored_object},
};
constexpr JsonShape<Connect> kConnect{"ClientOpts", kConnectFields};

// The one value that `json` consists of, or nothing.
std::string_view only_value(std::string_view json) {
  const JsonScan scan = scan_json(json);
  if (scan.end != JsonScan::End::value) return {};
  const std::string_view behind = json.substr(scan.size);
  return std::all_of(behind.begin(), behind.end(), is_json_blank) ? json.substr(0, scan.size)
                                                                  : std::string_view();
}

}  // namespace

std::optional<Connect> parse_connect(std::string_view json, Connect before) {
  const std::string_view value = only_value(json);
  if (value.empty()) return std::nullopt;
  JsonReader reader(value, false);
  reader.read(before, kConnect);
  if (!reader.fault().empty()) return std::nullopt;
  return before;
}

bool is_json_object(std::string_view json) {
  const std::string_view value = only_value(json);
  const size_t first = value.find_first_not_of(" \t\r\n");
  return first != std::string_view::npos && (value[first] == '{' || value.substr(first) == "null");
}

void write_info(std::string& out, const Info& info) {
  out += "INFO ";
  JsonWriter json(out);
  const auto text = [&](std::string_view name, const std::string& value) {
    if (!value.empty()) json.field(name, value);
  };
  const auto flag = [&](std::string_view name, bool value) {
    if (value) json.field(name, true);
  };
  json.begin_object();
  json.field("server_id", info.server_id);
  json.field("server_name", info.server_name);
  json.field("version", info.version);
  json.field("proto", info.proto);
  text("git_commit", info.git_commit);
  json.field("go", info.go);
  json.field("host", info.host);
  json.field("port", info.port);
  json.field("headers", info.headers);
  flag("auth_required", info.auth_required);
  flag("tls_required", info.tls_required);
  flag("tls_verify", info.tls_verify);
  flag("tls_available", info.tls_available);
  json.field("max_payload", info.max_payload);
  flag("jetstream", info.jetstream);
  if (info.client_id != 0) json.field("client_id", info.client_id);
  text("client_ip", info.client_ip);
  text("nonce", info.nonce);
  text("cluster", info.cluster);
  text("domain", info.domain);
  if (!info.connect_urls.empty()) {
    json.key("connect_urls").begin_array();
    for (const std::string& url : info.connect_urls) json.value(url);
    json.end_array();
  }
  flag("ldm", info.lame_duck);
  flag("connect_info", info.connect_info);
  text("remote_account", info.remote_account);
  flag("acc_is_sys", info.account_is_system);
  if (info.api_level != 0) json.field("api_lvl", info.api_level);
  json.end_object();
  out += " \r\n";
}

}  // namespace pipit::proto

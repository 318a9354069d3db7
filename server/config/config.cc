#include "server/config/config.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <type_traits>

#include "protocol/ascii.h"
#include "protocol/limits.h"
#include "protocol/quote.h"
#include "protocol/utf8.h"
#include "server/address/host_port.h"
#include "server/config/config_abuse.h"
#include "server/config/config_accounts.h"
#include "server/config/config_authorization.h"
#include "server/config/config_bans.h"
#include "server/config/config_cluster.h"
#include "server/config/config_digest.h"
#include "server/config/config_domains.h"
#include "server/config/config_history.h"
#include "server/config/config_jetstream.h"
#include "server/config/config_leafnodes.h"
#include "server/config/config_listeners.h"
#include "server/config/config_memory.h"
#include "server/config/config_mqtt.h"
#include "server/config/config_operator.h"
#include "server/config/config_origins.h"
#include "server/config/config_parser.h"
#include "server/config/config_passwords.h"
#include "server/config/config_presence.h"
#include "server/config/config_proxies.h"
#include "server/config/config_reader.h"
#include "server/config/config_senders.h"
#include "server/config/config_slow_consumer.h"
#include "server/config/config_tls.h"
#include "server/config/left_out.h"
#include "server/config/repeated_keys.h"
#include "server/files/file_path.h"
#include "server/threads/mailbox.h"
#include "transport/platform/file.h"
#include "transport/shown_path.h"
#include "transport/websocket/ws_handshake.h"

namespace pipit {
namespace {

using Type = ConfigValue::Type;

// What nats-server knows and Pipit does not support.
constexpr std::string_view kTopNotBuilt[] = {"gateway", "ocsp", "ocsp_cache", "trace_headers"};

constexpr const char* kNameWithSpaces = "server name cannot contain spaces";
bool is_valid_name(std::string_view name) {
  return name.find_first_of(" \t\r\n") == std::string_view::npos;
}

// What is wrong with them; empty: nothing.
std::string fault_of_origin(const std::string& origin) {
  net::WsOrigin parsed;
  if (net::parse_origin(origin, parsed)) return {};
  return "\"" + net::shown_url(origin) +
         "\" is not an origin such as https://app.example.org, https://*.example.org:8443 or "
         "capacitor://localhost";
}

std::string fault_of_header(const std::string& name, const std::string& value) {
  const auto broken = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
  if (net::ws_reserved_header(name))
    return "websocket: invalid header \"" + name + "\" not allowed";
  if (name.empty() || name.find_first_of(" :\t") != std::string::npos ||
      std::any_of(name.begin(), name.end(), broken) ||
      std::any_of(value.begin(), value.end(), broken))
    return "websocket: \"" + name + "\" is not a valid header";
  return {};
}

// Reads values of a tree into fields.
class OptionsReader : private ConfigReader {
 public:
  OptionsReader(ConfigOrigins& origins, ConfigFaults& faults)
      : ConfigReader(origins, faults), o_(origins.options), p_(origins.process) {}

  // Uses up the accounts of `root`.
  void top(ConfigValue& root);

 private:
  void websocket(const ConfigValue& v);

  static constexpr int64_t kMaxSize = int64_t{1} << 40;

  Options& o_;
  ProcessOptions& p_;
};

void OptionsReader::websocket(const ConfigValue& v) {
  if (!expect(v, Type::map)) return;
  WebsocketOptions& w = o_.websocket;
  const auto origins = [this, &w](const ConfigValue& value) {
    strings(value, w.allowed_origins);
    for (const std::string& origin : w.allowed_origins) {
      if (const std::string fault = fault_of_origin(origin); !fault.empty())
        error(value.at, fault);
      else if (const size_t star = origin.rfind('*');
               star != origin.npos && star != origin.find("://*.") + 3)
        faults_.notices.push_back(value.at.error(
            proto::quoted(origin) +
            " matches no page: only \"*.\" at the beginning of a host is a wildcard"));
    }
  };
  const auto headers = [this, &w](const ConfigValue& value) {
    if (!expect(value, Type::map)) return;
    note(&w.headers, value.at);
    for (const ConfigEntry& e : value.entries) {
      if (!expect(e.value, Type::string)) continue;
      if (const std::string fault = fault_of_header(e.key, e.value.text); !fault.empty())
        error(e.value.at, fault);
      else
        w.headers[e.key] = e.value.text;
    }
  };
  const auto auth = [this, &w](const ConfigValue& value) {
    read_websocket_authorization(value, w.authorization, origins_, faults_);
  };
  const auto tls = [this, &w](const ConfigValue& value) {
    read_tls(value, false, w.tls, origins_, faults_);
  };
  Table table = {{"listen", listen(w.host, w.port)},
                 {"host", text(w.host)},
                 {"net", text(w.host)},
                 {"port", integer(w.port, -1, 65535)},
                 {"advertise", text(w.advertise)},
                 {"tls", tls},
                 {"no_tls", boolean(w.no_tls)},
                 {"same_origin", boolean(w.same_origin)},
                 {"handshake_timeout", seconds(w.handshake_timeout_ns)},
                 {"compression", boolean(w.compression)},
                 {"compress", boolean(w.compression)},
                 {"authorization", auth},
                 {"authentication", auth},
                 {"no_auth_user", text(w.authorization.no_auth_user)},
                 {"headers", headers},
                 {"jwt_cookie", text(w.jwt_cookie)},
                 {"user_cookie", text(w.user_cookie)},
                 {"pass_cookie", text(w.pass_cookie)},
                 {"token_cookie", text(w.token_cookie)},
                 {"max_msgs_per_second", integer(w.max_msgs_per_second, 0, kNsPerSecond)},
                 {"max_bytes_per_second", integer(w.max_bytes_per_second, 0, kMaxSize)},
                 {"http_api", boolean(w.http_api)},
                 {"sender_header", boolean(w.sender_header)},
                 {"files", text(w.files)},
                 {"single_page_app", boolean(w.single_page_app)},
                 {"healthz", boolean(w.healthz)},
                 {"ping_interval", quoted_duration(w.ping_interval_ns)}};
  for (const char* name :
       {"allowed_origins", "allowed_origin", "allow_origins", "allow_origin", "origins", "origin"})
    table[name] = origins;
  walk(v, table, {}, "websocket");
}

// Where nats-server takes 0 for "not said".
void default_for_zero(Options& o) {
  const Options standard;
  const auto fill = [](auto& field, const auto& value) {
    if (field == std::remove_cvref_t<decltype(field)>()) field = value;
  };
  fill(o.port, standard.port);
  fill(o.max_control_line, standard.max_control_line);
  fill(o.max_payload, standard.max_payload);
  fill(o.max_pending, standard.max_pending);
  fill(o.max_closed_clients, standard.max_closed_clients);
  fill(o.ping_interval_ns, standard.ping_interval_ns);
  fill(o.ping_max, standard.ping_max);
  fill(o.write_deadline_ns, standard.write_deadline_ns);
}

void OptionsReader::top(ConfigValue& root) {
  constexpr int64_t kMaxInt = INT32_MAX;
  const auto auth = [this](const ConfigValue& v) {
    read_authorization(v, o_.authorization, origins_, faults_);
  };
  const auto accounts = [this, &root](const ConfigValue& v) {
    for (ConfigEntry& entry : root.entries)
      if (&entry.value == &v) read_accounts(entry.value, origins_, faults_);
  };
  const auto proxies = [this](const ConfigValue& v) { read_proxies(v, origins_, faults_); };
  const auto tls = [this](const ConfigValue& v) { read_tls(v, true, o_.tls, origins_, faults_); };
  const auto ws = [this](const ConfigValue& v) { websocket(v); };
  const auto tags = [this](const ConfigValue& v) { strings(v, o_.server_tags); };
  const auto texts_by_key = [this](std::map<std::string, std::string>& out) {
    return [this, &out](const ConfigValue& v) {
      if (!expect(v, Type::map)) return;
      origins_.noted.push_back({&out, v.at});
      for (const ConfigEntry& e : v.entries)
        if (expect(e.value, Type::string)) out[e.key] = e.value.text;
    };
  };
  const auto server_name = [this](const ConfigValue& v) {
    text(o_.server_name)(v);
    if (!is_valid_name(o_.server_name)) error(v.at, kNameWithSpaces);
  };
  const auto reactors = [this](const ConfigValue& v) {
    integer(o_.reactors, 1, Mailbox::kMaxReactors)(v);
    p_.reactors_given = true;
  };
  const auto jetstream = [this](const ConfigValue& v) { read_jetstream(v, origins_, faults_); };
  const auto cluster = [this](const ConfigValue& v) { read_cluster(v, origins_, faults_); };
  const auto leafnodes = [this](const ConfigValue& v) { read_leafnodes(v, origins_, faults_); };
  const auto mqtt = [this](const ConfigValue& v) { read_mqtt(v, origins_, faults_); };
  const auto slow_consumer = [this](const ConfigValue& v) {
    read_slow_consumer(v, o_.slow_consumer, origins_, faults_);
  };
  const auto algorithms = [this](const ConfigValue& v) {
    if (v.type == Type::array && v.items.empty()) error(v.at, "allowed_algorithms cannot be empty");
    strings(v, o_.allowed_algorithms);
  };
  const auto ignored = [this](const ConfigValue& v) { expect(v, Type::boolean); };
  // Of connections to other servers, of which there are none.
  const auto reports = [this](const ConfigValue& v) { expect(v, Type::integer); };
  const auto profile = [this](const ConfigValue& v) {
    if (expect(v, Type::integer) && v.integer != 0)
      faults_.notices.push_back(v.at.error(kNoProfile));
  };
  // They choose between formats of messages that clients and servers of any version read alike.
  const auto feature_flags = [this](const ConfigValue& v) {
    if (!expect(v, Type::map)) return;
    for (const ConfigEntry& e : v.entries)
      if (e.key == "js_ack_fc_v2")
        boolean(o_.jetstream.ack_fc_v2)(e.value);
      else if (expect(e.value, Type::boolean) && e.value.boolean)
        faults_.notices.push_back(
            e.value.at.error("feature flag \"" + e.key + "\" has no effect here"));
  };
  const Table table = {
      {"listen", listen(o_.host, o_.port)},
      {"host", text(o_.host)},
      {"net", text(o_.host)},
      {"port", integer(o_.port, -1, 65535)},
      {"prof_port", profile},
      {"prof_block_rate", reports},
      {"feature_flags", feature_flags},
      {"client_advertise", text(o_.client_advertise)},
      {"server_name", server_name},
      {"reactors", reactors},
      {"debug", boolean(o_.debug)},
      {"trace", boolean(o_.trace)},
      {"trace_verbose", boolean(o_.trace_verbose)},
      {"logtime", boolean(p_.logtime)},
      {"logtime_utc", boolean(p_.logtime_utc)},
      {"log_json", boolean(p_.log_json)},
      {"log_file", text(p_.log_file)},
      {"logfile", text(p_.log_file)},
      {"syslog", boolean(p_.syslog)},
      {"remote_syslog", text(p_.remote_syslog)},
      {"log_size_limit", integer(p_.log_size_limit, 0, kMaxSize)},
      {"logfile_size_limit", integer(p_.log_size_limit, 0, kMaxSize)},
      {"log_max_num", integer(p_.log_max_num, 0, kMaxInt)},
      {"logfile_max_num", integer(p_.log_max_num, 0, kMaxInt)},
      {"max_traced_msg_len", integer(o_.max_traced_msg_len, 0, kMaxInt)},
      {"pid_file", text(p_.pid_file)},
      {"pidfile", text(p_.pid_file)},
      {"ports_file_dir", text(p_.ports_file_dir)},
      {"http", listen(o_.http_host, o_.http_port)},
      {"http_port", integer(o_.http_port, -1, 65535)},
      {"monitor_port", integer(o_.http_port, -1, 65535)},
      {"https", listen(o_.http_host, o_.https_port)},
      {"https_port", integer(o_.https_port, -1, 65535)},
      {"http_base_path", text(o_.http_base_path)},
      {"monitor_page", boolean(o_.monitor_page)},
      {"monitor_hosts", [this](const ConfigValue& v) { strings(v, o_.monitor_hosts); }},
      {"monitor_origins", [this](const ConfigValue& v) { strings(v, o_.monitor_origins); }},
      {"max_control_line", integer(o_.max_control_line, 0, kMaxInt)},
      {"max_connect_line", integer(o_.max_connect_line, 0, kMaxInt)},
      {"allowed_algorithms", algorithms},
      {"max_payload", integer(o_.max_payload, -1, 999'999'999)},
      {"max_connections", integer(o_.max_connections, -kMaxInt, kMaxInt)},
      {"max_conn", integer(o_.max_connections, -kMaxInt, kMaxInt)},
      {"max_pending", integer(o_.max_pending, 0, kMaxSize)},
      {"memory_limit", integer(o_.memory_limit, -1, INT64_MAX / 64)},
      {"bans_file", text(o_.bans_file)},
      {"max_subscriptions", integer(o_.max_subscriptions, -1, kMaxInt)},
      {"max_subs", integer(o_.max_subscriptions, -1, kMaxInt)},
      {"max_sub_tokens", integer(o_.max_sub_tokens, 0, 255)},
      {"max_subscription_tokens", integer(o_.max_sub_tokens, 0, 255)},
      {"max_closed_clients", integer(o_.max_closed_clients, 0, kMaxInt)},
      {"max_connections_per_address", integer(o_.max_connections_per_address, 0, kMaxInt)},
      {"max_failed_logins_per_minute", integer(o_.max_failed_logins_per_minute, 0, kMaxInt)},
      {"max_msgs_per_second", integer(o_.max_msgs_per_second, 0, kNsPerSecond)},
      {"max_bytes_per_second", integer(o_.max_bytes_per_second, 0, kMaxSize)},
      {"trusted_proxies", [this](const ConfigValue& v) { strings(v, o_.trusted_proxies); }},
      {"proxy_protocol", boolean(o_.proxy_protocol)},
      {"proxies", proxies},
      {"ping_interval", quoted_duration(o_.ping_interval_ns)},
      {"ping_max", integer(o_.ping_max, 0, kMaxInt)},
      {"write_deadline", quoted_duration(o_.write_deadline_ns)},
      {"write_timeout", write_timeout(o_.write_timeout)},
      {"slow_consumer", slow_consumer},
      {"no_fast_producer_stall", boolean(o_.no_fast_producer_stall)},
      {"disable_sublist_cache", boolean(o_.disable_sublist_cache)},
      {"no_sublist_cache", boolean(o_.disable_sublist_cache)},
      {"no_header_support", boolean(o_.no_header_support)},
      {"lame_duck_duration", duration(o_.lame_duck_duration_ns, 30 * kNsPerSecond)},
      {"lame_duck_grace_period", duration(o_.lame_duck_grace_period_ns)},
      {"authorization", auth},
      {"accounts", accounts},
      {"system_account", text(o_.system_account)},
      {"system", text(o_.system_account)},
      {"no_auth_user", text(o_.authorization.no_auth_user)},
      {"tls", tls},
      {"allow_non_tls", boolean(o_.allow_non_tls)},
      {"jetstream", jetstream},
      {"cluster", cluster},
      {"leafnodes", leafnodes},
      {"leaf", leafnodes},
      {"store_dir", text(o_.jetstream.store_dir)},
      {"storedir", text(o_.jetstream.store_dir)},
      {"websocket", ws},
      {"ws", ws},
      {"mqtt", mqtt},
      {"listeners", [this](const ConfigValue& v) { read_listeners(v, origins_, faults_); }},
      {"server_tags", tags},
      {"server_metadata", texts_by_key(o_.server_metadata)},
      {"default_js_domain", texts_by_key(o_.default_js_domain)},
      {"connect_error_reports", reports},
      {"reconnect_error_reports", reports},
      // There is no system account to leave out.
      {"no_system_account", ignored},
      {"no_system", ignored},
      {"no_sys_acc", ignored}};
  prepare_users(root, o_);
  reserve_accounts(root, o_);
  Table all = table;
  for (const std::string_view key : kOperatorKeys)
    all[key] = [this, key](const ConfigValue& v) { read_operator_key(key, v, origins_, faults_); };
  for (const std::string_view key : kGlobalAccountKeys)
    all[key] = [this, key](const ConfigValue& v) {
      read_global_account_key(key, v, origins_, faults_);
    };
  walk(root, all, kTopNotBuilt, "");
  warn_of_repeated_blocks(root, faults_);
  complete_operators(origins_);
  close_for_empty_accounts(root, origins_, faults_);
  open_global_account(root, o_);
  default_for_zero(o_);
  if (root.entries.empty())
    faults_.warnings.push_back(root.at.error("config has no values or is empty"));
}

// One list may serve several servers, so it may also name the algorithms that only nats-server has.
void validate_algorithms(const Options& options, ConfigFaults& faults) {
  if (options.allowed_algorithms.empty()) return;
  const std::string place = place_of(options, options.allowed_algorithms);
  bool has_ours = false;
  for (const std::string& name : options.allowed_algorithms) {
    if (const std::string word = proto::lowered(name); word == "ed25519" || word == "ed25519-nkey")
      has_ours = true;
    else if (name != "ML-DSA-44" && name != "ML-DSA-65" && name != "ML-DSA-87")
      faults.errors.push_back(place + "unsupported algorithm " + proto::quoted(name) +
                              " in allowed_algorithms");
  }
  if (!has_ours)
    faults.errors.push_back(
        place + "allowed_algorithms needs ed25519-nkey or ed25519: Pipit has no others");
}

// `origins` has the names of the files.
void read_tree(ConfigValue& root, const ConfigParser& parser,
               std::shared_ptr<ConfigOrigins> origins, Options& options, ProcessOptions& process,
               ConfigFaults& faults) {
  origins->environment = parser.environment_texts();
  origins->options = std::move(options);
  origins->process = std::move(process);
  origins->options.origins = origins->process.origins = nullptr;
  std::string digest = digest_of(root);  // before the tree is used up
  report_repeated_keys(root, faults.notices);
  OptionsReader(*origins, faults).top(root);
  origins->options.config_digest = std::move(digest);
  origins->settle();
  options = std::move(origins->options);
  process = std::move(origins->process);
  options.origins = process.origins = std::move(origins);
  faults.hide_environment(options);
}

bool is_utf8_text(std::string_view text) {
  for (size_t size = 0; !text.empty(); text.remove_prefix(size))
    if (size = proto::utf8_sequence_size(text); size == 0) return false;
  return true;
}

}  // namespace

void parse_config_file(const std::string& path, Options& options, ProcessOptions& process,
                       ConfigFaults& faults) {
  options.config_file = path;
  auto origins = std::make_shared<ConfigOrigins>();
  ConfigValue root;
  ConfigParser parser(origins->files, faults.errors, faults.notices);
  if (parser.parse_file(path, root))
    read_tree(root, parser, std::move(origins), options, process, faults);
}

Result<void> ConfigFaults::result(const char* where) const {
  if (errors.empty()) return {};
  std::string text;
  for (const std::string& fault : errors) text += (text.empty() ? "" : "\n") + fault;
  return Error{Errc::invalid_config, 0, where, std::move(text)};
}

void ConfigFaults::hide_environment(const Options& options) {
  if (options.origins == nullptr) return;
  for (const auto& [name, value] : options.origins->environment)
    for (const std::string& shown :
         {proto::quoted(value), '"' + value + '"', proto::quoted(net::shown_url(value)),
          '"' + net::shown_url(value) + '"'})
      for (std::vector<std::string>* const list : {&errors, &warnings, &notices})
        for (std::string& text : *list)
          for (size_t at = 0; (at = text.find(shown, at)) != std::string::npos; at += name.size())
            text.replace(at, shown.size(), '$' + name);
}

Result<Options> parse_options(std::string_view text) noexcept {
  Options options;
  ProcessOptions process;
  ConfigFaults faults;
  parse_config_text(text, "config", options, process, faults);
  PIPIT_TRY(faults.result("parse_options"));
  return options;
}

Result<Options> load_options(std::string_view path) noexcept {
  constexpr const char* kWhere = "load_options";
  if (path.empty() || path.find('\0') != std::string_view::npos)
    return Error{Errc::invalid_argument, 0, kWhere,
                 "a path cannot be empty or contain a zero byte"};
  Options options;
  ProcessOptions process;
  ConfigFaults faults;
  parse_config_file(std::string(path), options, process, faults);
  PIPIT_TRY(faults.result(kWhere));
  return options;
}

void parse_config_text(std::string_view text, const std::string& name, Options& options,
                       ProcessOptions& process, ConfigFaults& faults) {
  options.config_file = name;
  auto origins = std::make_shared<ConfigOrigins>();
  ConfigValue root;
  ConfigParser parser(origins->files, faults.errors, faults.notices);
  if (parser.parse_text(std::string(text), name, "", root))
    read_tree(root, parser, std::move(origins), options, process, faults);
}

uint32_t connect_line_limit(const Options& options) {
  constexpr uint32_t kDefaultControlLine = 4096, kRoomForJwt = 64 * 1024;
  if (options.max_connect_line != 0) return options.max_connect_line;
  const bool has_jwts = options.operators.enabled() || options.auth_callout.enabled() ||
                        !options.authorization.openid.empty();
  // A max_control_line that was lowered is meant for CONNECT, too.
  if (!has_jwts || options.max_control_line < kDefaultControlLine) return options.max_control_line;
  return std::max(options.max_control_line, kRoomForJwt);
}

void validate_core(const Options& options, PartSet parts, ConfigFaults& faults) {
  const auto fault = [&](const ConfigPosition* at, std::string_view text) {
    faults.errors.push_back(error_at(at, text));
  };
  const auto at = [&](const auto&... fields) { return position_of(options, fields...); };
  if (options.max_payload > proto::kMaxSize)
    fault(at(options.max_payload), "max_payload must be at most 999999999");
  if (options.max_payload > options.max_pending)
    faults.errors.push_back(contradiction(at(options.max_payload), at(options.max_pending),
                                          "max_payload (" + std::to_string(options.max_payload) +
                                              ") cannot be higher than max_pending (" +
                                              std::to_string(options.max_pending) + ")"));
  if (options.lame_duck_grace_period_ns >= options.lame_duck_duration_ns)
    faults.errors.push_back(
        contradiction(at(options.lame_duck_grace_period_ns), at(options.lame_duck_duration_ns),
                      "lame duck grace period must be strictly lower than the lame duck duration"));
  if (!is_valid_name(options.server_name)) fault(at(options.server_name), kNameWithSpaces);
  if (options.reactors > Mailbox::kMaxReactors)
    fault(at(options.reactors),
          "reactors must be at most " + std::to_string(Mailbox::kMaxReactors));
  if (options.loop != nullptr && options.reactors != 1)
    fault(at(options.reactors), "reactors must be 1 on the application's event loop, not " +
                                    std::to_string(options.reactors));
  for (std::string& text : left_out(options, parts)) faults.errors.push_back(std::move(text));
  if (const std::string text = memory_misfit(options, memory_limit_of(options, 0)); !text.empty())
    fault(at(options.memory_limit), text);
  if (kWindowsPaths)  // text in a code page would name another folder
    for (const std::string* path :
         {&options.jetstream.store_dir, &options.bans_file, &options.operators.resolver.dir})
      if (!is_utf8_text(*path))
        fault(at(*path), "the path " + proto::quoted(*path) + " is not UTF-8");
  validate_authorization(options, faults);
  validate_passwords(options, faults);
  validate_accounts(options, faults);
  validate_senders(options, faults);
  validate_moderators(options, faults);
  validate_proxies(options, faults);
  validate_abuse(options, faults);
  validate_slow_consumer(options, faults);
  validate_presence(options, faults);
  validate_algorithms(options, faults);
  for (const std::string& origin : options.websocket.allowed_origins)
    if (const std::string text = fault_of_origin(origin); !text.empty())
      fault(at(options.websocket.allowed_origins), text);
  for (const std::string& origin : options.monitor_origins)
    if (const std::string text = fault_of_origin(origin); !text.empty() && origin != "*")
      fault(at(options.monitor_origins), text);
  for (const auto& [name, value] : options.websocket.headers)
    if (const std::string text = fault_of_header(name, value); !text.empty())
      fault(at(options.websocket.headers), text);
  if (const std::string& folder = options.websocket.files;
      !folder.empty() && net::PublicFile(folder, "").kind() != net::PublicFile::Kind::folder)
    fault(at(folder), "websocket: files: there is no folder " + proto::quoted(folder));
  if (options.websocket.single_page_app && options.websocket.files.empty())
    fault(at(options.websocket.single_page_app), "websocket: single_page_app needs `files`");
  validate_tls(options, faults);
  validate_jetstream(options, faults);
  validate_domains(options, faults);
  validate_history(options, faults);
  validate_leafnodes(options, faults);
  validate_mqtt(options, faults);
  validate_listeners(options, faults);
  for (const std::string* address : {&options.client_advertise, &options.websocket.advertise})
    if (!parse_host_port(*address))
      fault(at(*address),
            "cannot advertise \"" + net::shown_url(*address) + "\": expected host:port");
  if (options.max_pending <= 0 || options.max_control_line == 0)
    fault(at(options.max_pending, options.max_control_line),
          "max_pending and max_control_line must be positive");
  if (options.ping_interval_ns <= 0)
    fault(at(options.ping_interval_ns), "ping_interval must be positive");
  if (options.write_deadline_ns <= 0)
    fault(at(options.write_deadline_ns), "write_deadline must be positive");
}

}  // namespace pipit

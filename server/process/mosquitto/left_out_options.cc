#include "server/process/mosquitto/left_out_options.h"

#include "server/process/mosquitto/source_files.h"

namespace pipit::mosquitto {
namespace {

using enum LeftOut::Effect;

struct LeftOutRow {
  std::string_view keys;  // as for is_one_of()
  LeftOut result;
  std::string_view usual = {};  // the values with which Mosquitto does what Pipit does
};
constexpr std::string_view kOff = "false 0", kOn = "true 1";
constexpr std::string_view kNoSuchSetting = "Pipit has no such setting";
constexpr LeftOutRow kLeftOutRows[] = {
    {"log_* connection_messages websockets_log_level",
     {none, "Pipit logs to stderr, or to its log_file"}},
    {"user pid_file", {none, "that is up to the service that starts Pipit"}},
    {"autosave_* persistence_file", {none, "Pipit has its own store, and writes it at once"}},
    {"max_topic_alias_broker packet_buffer_size retain_expiry_interval retry_interval "
     "set_tcp_nodelay store_clean_interval websockets_headers_size",
     {none, "Pipit needs no such setting"}},

    {"connection address addresses topic bridge_* cleansession idle_timeout keepalive_interval "
     "local_* notification* remote_* restart_timeout round_robin start_type threshold try_private "
     "clientid username password",
     {change, "Pipit opens no bridges. Let the other broker open it, or use leafnodes"}},
    {"allow_duplicate_messages",
     {change, "overlapping filters get one copy, unless they have subscription identifiers"},
     kOff},
    {"allow_zero_length_clientid", {change, "a client without an id gets one"}, kOn},
    {"auto_id_prefix listener_auto_id_prefix",
     {change, "generated client ids begin with auto-"},
     "auto-"},
    {"capath", {change, "Pipit reads CA certificates from a file, so set cafile"}},
    {"check_retain_source",
     {change, "a retained message stays when its publisher loses permission for the topic"},
     kOff},
    {"ciphers ciphers_tls1.3 dhparamfile",
     {change, "Pipit has its own cipher_suites, and all of them use ECDHE"}},
    {"disable_client_cert_date_checks", {change, "expired certificates are refused"}, kOff},
    {"enable_control_api", {change, "nothing answers on $CONTROL/"}, kOff},
    {"global_max_clients",
     {change, "Pipit limits connections and offline sessions separately"},
     "-1"},
    {"http_dir", {change, "no files are served until you set `files` in the block `websocket`"}},
    {"max_inflight_bytes max_queued_bytes",
     {change, "Pipit limits the number of these messages, and not their bytes"},
     "0"},
    {"max_keepalive", {change, "each client keeps the keep-alive that it asks for"}, "0 65535"},
    {"max_topic_alias", {change, "a client may use 32 aliases"}, "10 32"},
    {"memory_limit",
     {change, "Pipit's own memory_limit counts differently, so choose a new value"},
     "0"},
    {"psk_file", {change, "Pipit has no pre-shared keys"}},
    {"queue_qos0_messages", {change, "offline clients miss QoS 0 messages"}, kOff},
    {"sys_interval", {change, "the topics of $SYS are published every 10 seconds"}, "10"},
    {"upgrade_outgoing_qos", {change, "a message keeps the QoS of its publisher"}, kOff},

    {"accept_protocol_versions bind_interface crlfile enable_proxy_protocol mount_point psk_hint "
     "tls_engine* websockets_origin",
     {obstacle, kNoSuchSetting}},
    {"proxy_protocol_v2_require_tls", {obstacle, kNoSuchSetting}, kOff},
    {"tls_keyform", {obstacle, kNoSuchSetting}, "pem"},
};

}  // namespace

std::optional<LeftOut> left_out(std::string_view key, std::string_view word) {
  for (const LeftOutRow& row : kLeftOutRows)
    if (is_one_of(key, row.keys))
      return is_one_of(word, row.usual) ? LeftOut{none, "this is Pipit's default behaviour"}
                                        : row.result;
  return std::nullopt;
}

}  // namespace pipit::mosquitto

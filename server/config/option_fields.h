// These tables list every field of Options and its nested structs, with its name and reload policy.
// Errors use them to find a field's position in the configuration, and reloads to find forbidden
// changes. A field that is missing from its table causes a compile error.
//
// So an error that is found after a configuration was read, such as a port in use, names its line. Rejected: checks in
// the reader, which does not know what flags and the program change.
#pragma once
#include <cstddef>
#include <cstdint>
#include <type_traits>
#include <utility>
#include <vector>

#include "pipit/options.h"
#include "server/config/config.h"

namespace pipit {

enum class OnReload : uint8_t {
  taken,     // a reload applies the new value
  refused,   // a running server cannot change it; for a struct or a list of them, its fields decide
  switched,  // its values may change, but not whether it is enabled()
  raised,    // a reload may raise it; an automatic value must stay automatic
  own,       // set by the program or the parser; a reload keeps the first value
};

namespace option_fields {

template <class Owner, class T>
struct Field {
  const char* name;
  T Owner::* member;
  OnReload on_reload;
};
template <class Owner, class T>
constexpr Field<Owner, T> taken(const char* name, T Owner::* member) {
  return {name, member, OnReload::taken};
}
template <class Owner, class T>
constexpr Field<Owner, T> refused(const char* name, T Owner::* member) {
  return {name, member, OnReload::refused};
}
template <class Owner, class T>
constexpr Field<Owner, T> switched(const char* name, T Owner::* member) {
  return {name, member, OnReload::switched};
}
template <class Owner>
constexpr Field<Owner, int64_t> raised(const char* name, int64_t Owner::* member) {
  return {name, member, OnReload::raised};
}
template <class Owner, class T>
constexpr Field<Owner, T> own(const char* name, T Owner::* member) {
  return {name, member, OnReload::own};
}

struct AnyValue {
  template <class T>
  operator T() const;  // NOLINT: implicit
};
template <class T, size_t... I>
constexpr bool has_fields(std::index_sequence<I...>) {
  return requires { T{((void)I, AnyValue{})...}; };
}
template <class Owner, class... T>
constexpr auto all(Field<Owner, T>... fields) {
  static_assert(has_fields<Owner>(std::index_sequence_for<T...>{}) &&
                    !has_fields<Owner>(std::make_index_sequence<sizeof...(T) + 1>{}),
                "each field of an options struct needs a row in option_fields.h");
  return [=](const auto& visit) { return visit(fields...); };
}

// The table of a struct: kTableFor<T>(visit) calls visit(field...). Null for types that errors and
// reloads treat as a single value.
template <class Owner>
inline constexpr auto kTableFor = nullptr;

template <>
inline constexpr auto kTableFor<SubjectPermissions> = all<SubjectPermissions>(
    taken("allow", &SubjectPermissions::allow), taken("deny", &SubjectPermissions::deny));

template <>
inline constexpr auto kTableFor<Permissions> = all<Permissions>(
    taken("publish", &Permissions::publish), taken("subscribe", &Permissions::subscribe),
    taken("max_responses", &Permissions::max_responses),
    taken("responses_expire", &Permissions::responses_expire_ns),
    taken("reply", &Permissions::reply), taken("max_consumers", &Permissions::max_consumers));

template <>
inline constexpr auto kTableFor<User> = all<User>(
    taken("name", &User::name), taken("password", &User::password),
    taken("permissions", &User::permissions), taken("connection_types", &User::connection_types),
    taken("account", &User::account), taken("nkey", &User::nkey),
    taken("proxy_required", &User::proxy_required),
    taken("max_msgs_per_second", &User::max_msgs_per_second),
    taken("max_bytes_per_second", &User::max_bytes_per_second),
    taken("slow_consumer", &User::slow_consumer), taken("sender_header", &User::sender_header),
    taken("trust_sender_header", &User::trust_sender_header), taken("visitor", &User::visitor));

template <>
inline constexpr auto kTableFor<OpenIdProvider> = all<OpenIdProvider>(
    taken("issuer", &OpenIdProvider::issuer), taken("audience", &OpenIdProvider::audience),
    taken("keys_file", &OpenIdProvider::keys_file), taken("leeway", &OpenIdProvider::leeway_ns),
    taken("user", &OpenIdProvider::user), taken("account", &OpenIdProvider::account),
    taken("permissions", &OpenIdProvider::permissions),
    taken("keys_url", &OpenIdProvider::keys_url),
    taken("keys_ca_file", &OpenIdProvider::keys_ca_file),
    taken("keys_timeout", &OpenIdProvider::keys_timeout_ns),
    taken("secret", &OpenIdProvider::secret),
    taken("sender_header", &OpenIdProvider::sender_header),
    taken("secret", &OpenIdProvider::other_secrets),
    taken("presence_claims", &OpenIdProvider::presence_claims),
    taken("connection_types", &OpenIdProvider::connection_types),
    taken("max_msgs_per_second", &OpenIdProvider::max_msgs_per_second),
    taken("max_bytes_per_second", &OpenIdProvider::max_bytes_per_second),
    taken("audience_claims", &OpenIdProvider::audience_claims),
    taken("visitor", &OpenIdProvider::visitor));

template <>
inline constexpr auto kTableFor<Authorization> = all<Authorization>(
    taken("user", &Authorization::user), taken("password", &Authorization::password),
    taken("token", &Authorization::token), taken("timeout", &Authorization::timeout_ns),
    taken("users", &Authorization::users), taken("no_auth_user", &Authorization::no_auth_user),
    taken("openid", &Authorization::openid),
    taken("proxy_required", &Authorization::proxy_required),
    taken("default_permissions", &Authorization::default_permissions),
    taken("require_login", &Authorization::require_login));

template <>
inline constexpr auto kTableFor<TlsCertificate> = all<TlsCertificate>(
    taken("cert_file", &TlsCertificate::cert_file), taken("key_file", &TlsCertificate::key_file));

template <>
inline constexpr auto kTableFor<TlsOptions> = all<TlsOptions>(
    taken("certificates", &TlsOptions::certificates), taken("ca_file", &TlsOptions::ca_file),
    taken("verify", &TlsOptions::verify), taken("timeout", &TlsOptions::timeout_ns),
    taken("handshake_first", &TlsOptions::handshake_first),
    taken("first_fallback", &TlsOptions::first_fallback_ns),
    taken("min_version", &TlsOptions::min_version),
    taken("cipher_suites", &TlsOptions::cipher_suites),
    taken("curve_preferences", &TlsOptions::curve_preferences),
    taken("pinned_certs", &TlsOptions::pinned_certs),
    taken("ended_by_proxy", &TlsOptions::ended_by_proxy),
    taken("verify_optional", &TlsOptions::verify_optional),
    taken("verify_and_map", &TlsOptions::verify_and_map),
    taken("connection_rate_limit", &TlsOptions::connection_rate_limit),
    taken("chain_file", &TlsOptions::chain_file),
    taken("verify_to_root", &TlsOptions::verify_to_root));

template <>
inline constexpr auto kTableFor<WebsocketOptions> = all<WebsocketOptions>(
    refused("host", &WebsocketOptions::host), refused("port", &WebsocketOptions::port),
    refused("advertise", &WebsocketOptions::advertise), switched("tls", &WebsocketOptions::tls),
    refused("no_tls", &WebsocketOptions::no_tls),
    refused("same_origin", &WebsocketOptions::same_origin),
    taken("allowed_origins", &WebsocketOptions::allowed_origins),
    refused("handshake_timeout", &WebsocketOptions::handshake_timeout_ns),
    refused("compression", &WebsocketOptions::compression),
    refused("authorization", &WebsocketOptions::authorization),
    refused("headers", &WebsocketOptions::headers),
    refused("ping_interval", &WebsocketOptions::ping_interval_ns),
    refused("jwt_cookie", &WebsocketOptions::jwt_cookie),
    refused("user_cookie", &WebsocketOptions::user_cookie),
    refused("pass_cookie", &WebsocketOptions::pass_cookie),
    refused("token_cookie", &WebsocketOptions::token_cookie),
    taken("max_msgs_per_second", &WebsocketOptions::max_msgs_per_second),
    taken("max_bytes_per_second", &WebsocketOptions::max_bytes_per_second),
    refused("http_api", &WebsocketOptions::http_api),
    taken("sender_header", &WebsocketOptions::sender_header),
    taken("files", &WebsocketOptions::files), taken("healthz", &WebsocketOptions::healthz),
    taken("single_page_app", &WebsocketOptions::single_page_app));

template <>
inline constexpr auto kTableFor<JetStreamOptions> = all<JetStreamOptions>(
    refused("enabled", &JetStreamOptions::enabled),
    refused("store_dir", &JetStreamOptions::store_dir),
    raised("max_memory_store", &JetStreamOptions::max_memory_store),
    raised("max_file_store", &JetStreamOptions::max_file_store),
    refused("domain", &JetStreamOptions::domain),
    refused("sync_always", &JetStreamOptions::sync_always),
    refused("sync_interval", &JetStreamOptions::sync_interval_ns),
    refused("strict", &JetStreamOptions::strict),
    taken("duplicate_window_max", &JetStreamOptions::duplicate_window_max_ns),
    taken("max_ack_pending", &JetStreamOptions::max_ack_pending),
    taken("max_request_batch", &JetStreamOptions::max_request_batch),
    taken("default_max_consumers", &JetStreamOptions::default_max_consumers),
    refused("request_queue_limit", &JetStreamOptions::request_queue_limit),
    refused("max_buffered_msgs", &JetStreamOptions::max_buffered_msgs),
    refused("max_buffered_size", &JetStreamOptions::max_buffered_size),
    taken("account", &JetStreamOptions::account), taken("streams", &JetStreamOptions::streams),
    taken("buckets", &JetStreamOptions::buckets),
    refused("import_nats_store", &JetStreamOptions::import_nats_store),
    taken("max_batch_inflight_per_stream", &JetStreamOptions::max_batch_inflight_per_stream),
    taken("max_batch_inflight_total", &JetStreamOptions::max_batch_inflight_total),
    taken("max_batch_size", &JetStreamOptions::max_batch_size),
    taken("max_batch_timeout", &JetStreamOptions::max_batch_timeout_ns),
    taken("js_ack_fc_v2", &JetStreamOptions::ack_fc_v2),
    refused("compact_interval", &JetStreamOptions::compact_interval_ns));

template <>
inline constexpr auto kTableFor<AuthCalloutOptions> =
    all<AuthCalloutOptions>(refused("issuer", &AuthCalloutOptions::issuer),
                            refused("account", &AuthCalloutOptions::account),
                            refused("auth_users", &AuthCalloutOptions::auth_users),
                            refused("xkey", &AuthCalloutOptions::xkey),
                            refused("allowed_accounts", &AuthCalloutOptions::allowed_accounts));

template <>
inline constexpr auto kTableFor<AccountLimits> =
    all<AccountLimits>(taken("max_connections", &AccountLimits::max_connections),
                       taken("max_subscriptions", &AccountLimits::max_subscriptions),
                       taken("max_payload", &AccountLimits::max_payload),
                       taken("max_leafnodes", &AccountLimits::max_leafnodes));

template <>
inline constexpr auto kTableFor<SubjectMapping> = all<SubjectMapping>(
    taken("from", &SubjectMapping::from), taken("targets", &SubjectMapping::targets));

template <>
inline constexpr auto kTableFor<StreamExport> = all<StreamExport>(
    taken("subject", &StreamExport::subject), taken("accounts", &StreamExport::accounts),
    taken("account_token_position", &StreamExport::account_token_position),
    taken("token_required", &StreamExport::token_required));

template <>
inline constexpr auto kTableFor<ServiceExport> = all<ServiceExport>(
    taken("subject", &ServiceExport::subject), taken("accounts", &ServiceExport::accounts),
    taken("account_token_position", &ServiceExport::account_token_position),
    taken("token_required", &ServiceExport::token_required),
    taken("response", &ServiceExport::response),
    taken("response_threshold", &ServiceExport::response_threshold_ns),
    taken("latency", &ServiceExport::latency), taken("allow_trace", &ServiceExport::allow_trace));

template <>
inline constexpr auto kTableFor<StreamImport> = all<StreamImport>(
    taken("account", &StreamImport::account), taken("subject", &StreamImport::subject),
    taken("local", &StreamImport::local), taken("prefix", &StreamImport::prefix),
    taken("token", &StreamImport::token), taken("allow_trace", &StreamImport::allow_trace));

template <>
inline constexpr auto kTableFor<ServiceImport> = all<ServiceImport>(
    taken("account", &ServiceImport::account), taken("subject", &ServiceImport::subject),
    taken("local", &ServiceImport::local), taken("share_client", &ServiceImport::share_client),
    taken("token", &ServiceImport::token));

template <>
inline constexpr auto kTableFor<TraceOptions> = all<TraceOptions>(
    taken("destination", &TraceOptions::destination), taken("sampling", &TraceOptions::sampling));

template <>
inline constexpr auto kTableFor<RoomOptions> = all<RoomOptions>(
    taken("history", &RoomOptions::history), taken("presence", &RoomOptions::presence),
    taken("grace", &RoomOptions::presence_grace_ns), taken("moderators", &RoomOptions::moderators));

template <>
inline constexpr auto kTableFor<AccountOptions> = all<AccountOptions>(
    taken("name", &AccountOptions::name), taken("limits", &AccountOptions::limits),
    taken("jetstream", &AccountOptions::jetstream), taken("mappings", &AccountOptions::mappings),
    taken("stream_exports", &AccountOptions::stream_exports),
    taken("service_exports", &AccountOptions::service_exports),
    taken("stream_imports", &AccountOptions::stream_imports),
    taken("service_imports", &AccountOptions::service_imports),
    taken("trace", &AccountOptions::trace), taken("slow_consumer", &AccountOptions::slow_consumer),
    taken("default_permissions", &AccountOptions::default_permissions),
    taken("rooms", &AccountOptions::rooms));

template <>
inline constexpr auto kTableFor<ResolverOptions> = all<ResolverOptions>(
    refused("type", &ResolverOptions::type), refused("dir", &ResolverOptions::dir),
    refused("url", &ResolverOptions::url), refused("allow_delete", &ResolverOptions::allow_delete),
    refused("hard_delete", &ResolverOptions::hard_delete),
    refused("limit", &ResolverOptions::limit), refused("ttl", &ResolverOptions::ttl_ns),
    refused("interval", &ResolverOptions::interval_ns),
    refused("timeout", &ResolverOptions::timeout_ns), refused("ca_file", &ResolverOptions::ca_file),
    refused("cert_file", &ResolverOptions::cert_file),
    refused("key_file", &ResolverOptions::key_file));

template <>
inline constexpr auto kTableFor<OperatorOptions> = all<OperatorOptions>(
    refused("jwts", &OperatorOptions::jwts),
    refused("trusted_keys", &OperatorOptions::trusted_keys),
    refused("resolver", &OperatorOptions::resolver), taken("preload", &OperatorOptions::preload),
    taken("pinned_accounts", &OperatorOptions::pinned_accounts),
    taken("default_sentinel", &OperatorOptions::default_sentinel));

template <>
inline constexpr auto kTableFor<LeafTls> = all<LeafTls>(
    taken("enabled", &LeafTls::enabled), taken("ca_file", &LeafTls::ca_file),
    taken("cert_file", &LeafTls::cert_file), taken("key_file", &LeafTls::key_file),
    taken("handshake_first", &LeafTls::handshake_first), taken("insecure", &LeafTls::insecure),
    taken("timeout", &LeafTls::timeout_ns), taken("certificates", &LeafTls::certificates),
    taken("min_version", &LeafTls::min_version), taken("cipher_suites", &LeafTls::cipher_suites),
    taken("curve_preferences", &LeafTls::curve_preferences),
    taken("pinned_certs", &LeafTls::pinned_certs));

template <>
inline constexpr auto kTableFor<LeafOutbox> = all<LeafOutbox>(
    taken("subjects", &LeafOutbox::subjects), taken("max_bytes", &LeafOutbox::max_bytes),
    taken("max_age", &LeafOutbox::max_age_ns), taken("stream", &LeafOutbox::stream),
    taken("ordered", &LeafOutbox::ordered));

template <>
inline constexpr auto kTableFor<LeafProxy> = all<LeafProxy>(
    taken("url", &LeafProxy::url), taken("user", &LeafProxy::user),
    taken("password", &LeafProxy::password), taken("timeout", &LeafProxy::timeout_ns));

template <>
inline constexpr auto kTableFor<LeafCompression> =
    all<LeafCompression>(taken("mode", &LeafCompression::mode),
                         taken("rtt_thresholds", &LeafCompression::rtt_thresholds_ns));

template <>
inline constexpr auto kTableFor<LeafRemote> = all<LeafRemote>(
    taken("urls", &LeafRemote::urls), taken("account", &LeafRemote::account),
    taken("credentials", &LeafRemote::credentials), taken("nkey", &LeafRemote::nkey),
    taken("tls", &LeafRemote::tls), taken("deny_imports", &LeafRemote::deny_imports),
    taken("deny_exports", &LeafRemote::deny_exports),
    taken("no_randomize", &LeafRemote::no_randomize), taken("disabled", &LeafRemote::disabled),
    taken("ignore_discovered_servers", &LeafRemote::ignore_discovered_servers),
    taken("request_isolation", &LeafRemote::request_isolation),
    taken("dial_timeout", &LeafRemote::dial_timeout_ns),
    taken("first_info_timeout", &LeafRemote::first_info_timeout_ns), taken("hub", &LeafRemote::hub),
    taken("isolate", &LeafRemote::isolate), taken("proxy", &LeafRemote::proxy),
    taken("outbox", &LeafRemote::outbox), taken("ws_compression", &LeafRemote::ws_compression),
    taken("compression", &LeafRemote::compression),
    taken("trust_sender_header", &LeafRemote::trust_sender_header),
    taken("rooms", &LeafRemote::rooms));

template <>
inline constexpr auto kTableFor<LeafUser> =
    all<LeafUser>(taken("name", &LeafUser::name), taken("password", &LeafUser::password),
                  taken("nkey", &LeafUser::nkey), taken("account", &LeafUser::account),
                  taken("proxy_required", &LeafUser::proxy_required),
                  taken("max_msgs_per_second", &LeafUser::max_msgs_per_second),
                  taken("max_bytes_per_second", &LeafUser::max_bytes_per_second));

template <>
inline constexpr auto kTableFor<LeafnodeOptions> = all<LeafnodeOptions>(
    taken("remotes", &LeafnodeOptions::remotes), taken("reconnect", &LeafnodeOptions::reconnect_ns),
    taken("dial_timeout", &LeafnodeOptions::dial_timeout_ns),
    taken("ping_interval", &LeafnodeOptions::ping_interval_ns),
    taken("ping_max", &LeafnodeOptions::ping_max), refused("host", &LeafnodeOptions::host),
    refused("port", &LeafnodeOptions::port), refused("advertise", &LeafnodeOptions::advertise),
    refused("no_advertise", &LeafnodeOptions::no_advertise), switched("tls", &LeafnodeOptions::tls),
    taken("users", &LeafnodeOptions::users),
    taken("login_timeout", &LeafnodeOptions::login_timeout_ns),
    taken("min_version", &LeafnodeOptions::min_version),
    taken("isolate", &LeafnodeOptions::isolate),
    taken("write_deadline", &LeafnodeOptions::write_deadline_ns),
    taken("account", &LeafnodeOptions::account),
    taken("compression", &LeafnodeOptions::compression),
    taken("trust_sender_header", &LeafnodeOptions::trust_sender_header),
    taken("rooms", &LeafnodeOptions::rooms),
    taken("write_timeout", &LeafnodeOptions::write_timeout),
    taken("require_login", &LeafnodeOptions::require_login));

template <>
inline constexpr auto kTableFor<MqttLogin> =
    all<MqttLogin>(taken("name", &MqttLogin::name), taken("account", &MqttLogin::account),
                   taken("users", &MqttLogin::users),
                   taken("default_permissions", &MqttLogin::default_permissions));

template <>
inline constexpr auto kTableFor<MqttOptions> = all<MqttOptions>(
    refused("host", &MqttOptions::host), refused("port", &MqttOptions::port),
    switched("tls", &MqttOptions::tls), refused("authorization", &MqttOptions::authorization),
    taken("ack_wait", &MqttOptions::ack_wait_ns),
    taken("max_ack_pending", &MqttOptions::max_ack_pending),
    refused("js_api_timeout", &MqttOptions::js_api_timeout_ns),
    refused("js_domain", &MqttOptions::js_domain),
    taken("stream_replicas", &MqttOptions::stream_replicas),
    taken("consumer_memory_storage", &MqttOptions::consumer_memory_storage),
    taken("consumer_inactive_threshold", &MqttOptions::consumer_inactive_threshold_ns),
    taken("reject_qos2_publish", &MqttOptions::reject_qos2_publish),
    taken("downgrade_qos2_subscribe", &MqttOptions::downgrade_qos2_subscribe),
    taken("max_queued_messages", &MqttOptions::max_queued_messages),
    taken("max_retained_messages", &MqttOptions::max_retained_messages),
    taken("max_retained_bytes", &MqttOptions::max_retained_bytes),
    taken("allow_system_topics", &MqttOptions::allow_system_topics),
    taken("max_absent_sessions", &MqttOptions::max_absent_sessions),
    taken("filter_subscriptions", &MqttOptions::filter_subscriptions),
    taken("sender_header", &MqttOptions::sender_header),
    refused("mqtt_login", &MqttOptions::mqtt_login),
    taken("max_qos2_pending", &MqttOptions::max_qos2_pending),
    taken("copy_per_subscription_id", &MqttOptions::copy_per_subscription_id),
    taken("wait_for_keep_alive", &MqttOptions::wait_for_keep_alive),
    refused("address_family", &MqttOptions::address_family));

template <>
inline constexpr auto kTableFor<ListenerOptions> = all<ListenerOptions>(
    refused("protocol", &ListenerOptions::protocol), refused("host", &ListenerOptions::host),
    refused("port", &ListenerOptions::port), refused("unix", &ListenerOptions::unix_path),
    refused("mode", &ListenerOptions::mode), switched("tls", &ListenerOptions::tls),
    taken("no_auth_user", &ListenerOptions::no_auth_user),
    taken("sender_header", &ListenerOptions::sender_header),
    refused("mqtt_login", &ListenerOptions::mqtt_login),
    refused("address_family", &ListenerOptions::address_family));

template <>
inline constexpr auto kTableFor<Options> = all<Options>(
    refused("host", &Options::host), refused("port", &Options::port),
    refused("dont_listen", &Options::dont_listen),
    taken("client_advertise", &Options::client_advertise),
    refused("server_name", &Options::server_name), refused("reactors", &Options::reactors),
    refused("loop", &Options::loop), taken("config_file", &Options::config_file),
    taken("config_digest", &Options::config_digest), own("origins", &Options::origins),
    taken("server_tags", &Options::server_tags),
    taken("server_metadata", &Options::server_metadata),
    taken("max_control_line", &Options::max_control_line),
    taken("max_payload", &Options::max_payload),
    taken("max_connections", &Options::max_connections),
    taken("max_pending", &Options::max_pending),
    taken("max_subscriptions", &Options::max_subscriptions),
    taken("max_sub_tokens", &Options::max_sub_tokens),
    taken("max_closed_clients", &Options::max_closed_clients),
    taken("max_connections_per_address", &Options::max_connections_per_address),
    taken("max_failed_logins_per_minute", &Options::max_failed_logins_per_minute),
    taken("max_msgs_per_second", &Options::max_msgs_per_second),
    taken("max_bytes_per_second", &Options::max_bytes_per_second),
    taken("trusted_proxies", &Options::trusted_proxies),
    taken("proxy_protocol", &Options::proxy_protocol), taken("proxies", &Options::proxy_keys),
    taken("ping_interval", &Options::ping_interval_ns), taken("ping_max", &Options::ping_max),
    taken("write_deadline", &Options::write_deadline_ns),
    taken("no_fast_producer_stall", &Options::no_fast_producer_stall),
    refused("no_header_support", &Options::no_header_support),
    refused("disable_sublist_cache", &Options::disable_sublist_cache),
    taken("lame_duck_duration", &Options::lame_duck_duration_ns),
    taken("lame_duck_grace_period", &Options::lame_duck_grace_period_ns),
    taken("authorization", &Options::authorization), taken("accounts", &Options::accounts),
    taken("account_options", &Options::account_options),
    taken("system_account", &Options::system_account),
    refused("auth_callout", &Options::auth_callout), refused("operators", &Options::operators),
    switched("tls", &Options::tls), taken("allow_non_tls", &Options::allow_non_tls),
    refused("websocket", &Options::websocket), refused("jetstream", &Options::jetstream),
    refused("http_host", &Options::http_host), refused("http_port", &Options::http_port),
    refused("https_port", &Options::https_port),
    refused("http_base_path", &Options::http_base_path), taken("debug", &Options::debug),
    taken("trace", &Options::trace), taken("trace_verbose", &Options::trace_verbose),
    taken("max_traced_msg_len", &Options::max_traced_msg_len), own("log", &Options::log),
    own("on_event", &Options::on_event), own("on_reload", &Options::on_reload),
    own("on_login", &Options::on_login), own("login_headers", &Options::login_headers),
    refused("leafnodes", &Options::leafnodes), refused("mqtt", &Options::mqtt),
    taken("cluster_name", &Options::cluster_name), taken("monitor_page", &Options::monitor_page),
    taken("slow_consumer", &Options::slow_consumer),
    taken("monitor_hosts", &Options::monitor_hosts), refused("listeners", &Options::listeners),
    taken("max_connect_line", &Options::max_connect_line),
    refused("allowed_algorithms", &Options::allowed_algorithms),
    refused("default_js_domain", &Options::default_js_domain),
    refused("memory_limit", &Options::memory_limit), refused("bans_file", &Options::bans_file),
    taken("write_timeout", &Options::write_timeout),
    taken("monitor_origins", &Options::monitor_origins));

template <>
inline constexpr auto kTableFor<ProcessOptions> = all<ProcessOptions>(
    taken("pid_file", &ProcessOptions::pid_file),
    refused("ports_file_dir", &ProcessOptions::ports_file_dir),
    taken("log_file", &ProcessOptions::log_file), taken("syslog", &ProcessOptions::syslog),
    taken("remote_syslog", &ProcessOptions::remote_syslog),
    taken("log_size_limit", &ProcessOptions::log_size_limit),
    taken("log_max_num", &ProcessOptions::log_max_num), taken("logtime", &ProcessOptions::logtime),
    taken("logtime_utc", &ProcessOptions::logtime_utc),
    taken("log_json", &ProcessOptions::log_json),
    own("reactors_given", &ProcessOptions::reactors_given),
    own("origins", &ProcessOptions::origins));

template <class T>
constexpr bool has_table =
    !std::is_same_v<std::remove_cvref_t<decltype(kTableFor<T>)>, std::nullptr_t>;
template <class T>
constexpr bool is_list_of_structs = false;
template <class T>
constexpr bool is_list_of_structs<std::vector<T>> = has_table<T>;

}  // namespace option_fields
}  // namespace pipit

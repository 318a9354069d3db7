// pipit_client_open(): creates an in-process or socket client from pipit_options.
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pipit/connect.h"
#include "server/c_api/c_api_options.h"

using namespace pipit;
using namespace pipit::c;

namespace {

constexpr const char* kClientOpen = "pipit_client_open";

struct ClientPlan {
  ClientOptions in_process;
  ConnectOptions socket;
  std::string urls;
  pipit_client handle;  // without its client
};

template <class Login>
void read_user_options(OptionReader& options, Login& to) {
  options.read("user", to.user);
  options.read("password", to.password);
  options.read("token", to.token);
}

template <class Settings>
void read_common_options(OptionReader& options, Settings& to) {
  read_user_options(options, to);
  options.read("name", to.name);
  options.read("echo", to.echo);
  to.on_error = options.read_error_callback("on_error", kClientOpen);
}

void read_in_process_options(OptionReader& options, ClientOptions& to) {
  read_common_options(options, to);
  options.read("account", to.account);
  options.read("slow_consumer", to.slow_consumer);
}

void read_tls_options(OptionReader& options, ClientTls& to) {
  options.read("tls.enabled", to.enabled);
  options.read("tls.ca_file", to.ca_file);
  options.read("tls.handshake_first", to.handshake_first);
  options.read("tls.insecure", to.insecure);
  options.read("tls.min_version", to.min_version);
  options.read("tls.cipher_suites", to.cipher_suites);
  options.read("tls.curve_preferences", to.curve_preferences);
  options.read("tls.pinned_certs", to.pinned_certs);
  auto timeout =
      std::chrono::floor<std::chrono::milliseconds>(std::chrono::nanoseconds(to.timeout_ns));
  options.read("tls.timeout_ms", timeout);
  to.timeout_ns = std::chrono::nanoseconds(timeout).count();
  std::vector<std::string> certificates, keys;
  options.read("tls.cert_file", certificates);
  options.read("tls.key_file", keys);
  if (certificates.size() != keys.size())
    return options.reject("tls.key_file", "one for each tls.cert_file");
  for (size_t i = 0; i < keys.size(); ++i) to.certificates.push_back({certificates[i], keys[i]});
}

Result<ClientLogin> ask_for_credentials(pipit_on_credentials on_credentials, void* ctx) {
  pipit_options given;
  if (const int code = on_credentials(ctx, &given); code != 0)
    return Error{Errc::io, 0, kClientOpen,
                 "the credentials callback returned " + std::to_string(code)};
  OptionReader options(&given);
  ClientLogin login;
  read_user_options(options, login);
  options.read("nkey", login.nkey);
  options.read("credentials_text", login.credentials_text);
  PIPIT_TRY(options.finish("credentials"));
  return login;
}

void read_socket_options(OptionReader& options, ConnectOptions& to) {
  read_common_options(options, to);
  read_tls_options(options, to.tls);
  options.read("nkey", to.nkey);
  options.read("credentials", to.credentials);
  options.read("inbox_prefix", to.inbox_prefix);
  options.read("timeout_ms", to.timeout);
  options.read("randomize", to.randomize);
  options.read("ignore_discovered_servers", to.ignore_discovered_servers);
  options.read("retry_on_failed_connect", to.retry_on_failed_connect);
  options.read("max_reconnects", to.max_reconnects);
  options.read("max_refused_logins", to.max_refused_logins);
  options.read("reconnect_wait_ms", to.reconnect_wait);
  options.read("reconnect_jitter_ms", to.reconnect_jitter);
  options.read("reconnect_jitter_tls_ms", to.reconnect_jitter_tls);
  options.read("reconnect_buffer", to.reconnect_buffer);
  options.read("ping_interval_ms", to.ping_interval);
  options.read("max_pings_out", to.max_pings_out);
  options.read("max_pending", to.max_pending);
  options.read("max_control_line", to.max_control_line);
  if (const auto found = options.read_callback<pipit_on_status>("on_status"))
    to.on_status = [call = *found](const ClientStatus& status) {
      pass_status(call.first, call.second.get(), status);
    };
  if (const auto found = options.read_callback<pipit_on_credentials>("on_credentials"))
    to.get_login = [call = *found] { return ask_for_credentials(call.first, call.second.get()); };
}

Result<void> plan_client(bool is_in_process, const pipit_options* given, ClientPlan& plan) {
  OptionReader options(given);
  const bool has_domain = options.read("jetstream.domain", plan.handle.domain);
  if (options.read("jetstream.api_prefix", plan.handle.api_prefix) && has_domain)
    options.reject("jetstream.api_prefix", "either this option or jetstream.domain");
  if (is_in_process) {
    read_in_process_options(options, plan.in_process);
    return options.finish("an in-process client");
  }
  if (!options.read("url", plan.urls)) options.reject("url", "a URL, because `server` is null");
  read_socket_options(options, plan.socket);
  return options.finish("a socket client");
}

pipit_client* complete_handle(pipit_client handle, std::unique_ptr<Client> client) {
  handle.client = std::move(client);
  return make_handle(std::move(handle));
}

}  // namespace

int pipit_client_open(pipit_server* handle, const pipit_options* options, pipit_client** out,
                      pipit_error* err) {
  const Pinned server(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (handle != nullptr && server == nullptr) return invalid(err, __func__, server.fault());
  ClientPlan plan;
  if (const int code = answer(err, __func__, plan_client(server != nullptr, options, plan)))
    return code;
  auto client = server != nullptr ? server->server->connect(plan.in_process)
                                  : pipit::connect(plan.urls, plan.socket);
  if (!client.ok()) return fail(err, __func__, client.error());
  *out = complete_handle(plan.handle, std::move(client).value());
  return 0;
}

int pipit_client_open_then(pipit_server* handle, const pipit_options* options,
                           pipit_on_client on_done, void* ctx, pipit_release release,
                           pipit_error* err) {
  const Pinned server(handle);
  const Context context(ctx, release);
  if (on_done == nullptr) return invalid(err, __func__, kNullCallback);
  if (handle != nullptr && server == nullptr) return invalid(err, __func__, server.fault());
  ClientPlan plan;
  if (const int code = answer(err, __func__, plan_client(server != nullptr, options, plan)))
    return code;
  const auto report = [on_done, context,
                       planned = plan.handle](Result<std::unique_ptr<Client>> client) {
    const auto code = code_of(client);
    on_done(context.get(), code,
            code == 0 ? complete_handle(planned, std::move(client).value()) : nullptr);
  };
  if (server == nullptr)
    return answer(err, __func__, pipit::connect(plan.urls, plan.socket, report));
  server->server->connect(plan.in_process, report);
  return 0;
}

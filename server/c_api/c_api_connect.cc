// The part of pipit/pipit.h that connects to a server over a socket, and asks for the state of a client.
#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "pipit/connect.h"
#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

void pipit::c::pass_status(pipit_on_status on_status, void* ctx, const ClientStatus& from) {
  pipit_status status{static_cast<int>(from.state),
                      from.lame_duck ? 1 : 0,
                      str(from.url),
                      str(from.server_id),
                      str(from.server_name),
                      str(from.server_version),
                      from.max_payload,
                      from.reconnects,
                      from.dropped,
                      {}};
  if (from.last_error.code != Errc::ok)
    fail(&status.last_error, from.urls.empty() ? "pipit_connect" : "pipit_connect_url",
         from.last_error);
  on_status(ctx, &status);
}

namespace {

void read_reconnect_options(const pipit_connect_options& from, ConnectOptions& to) {
  to.randomize = from.no_randomize == 0;
  to.ignore_discovered_servers = from.ignore_discovered_servers != 0;
  to.retry_on_failed_connect = from.retry_on_failed_connect != 0;
  if (from.max_reconnects != 0) to.max_reconnects = from.max_reconnects;
  if (from.no_reconnect != 0) to.max_reconnects = 0;
  if (from.reconnect_wait_ms != 0) to.reconnect_wait = milliseconds(from.reconnect_wait_ms);
  if (from.reconnect_jitter_ms != 0)
    to.reconnect_jitter = to.reconnect_jitter_tls = milliseconds(from.reconnect_jitter_ms);
  if (from.reconnect_buffer != 0)
    to.reconnect_buffer =
        static_cast<size_t>(std::clamp<int64_t>(from.reconnect_buffer, 0, PTRDIFF_MAX));
  if (from.ping_interval_ms != 0) to.ping_interval = milliseconds(from.ping_interval_ms);
  if (from.max_pings_out != 0) to.max_pings_out = from.max_pings_out;
}

// The context of `from` is released with the last copy of the result, or at once.
Result<ConnectOptions> read_connect_options(uint32_t abi, pipit_str urls,
                                            const pipit_connect_options* given) {
  const pipit_connect_options from = given != nullptr ? *given : pipit_connect_options{};
  const Context context(from.ctx, from.release);
  if (abi != PIPIT_ABI)
    return Error{Errc::not_built, 0, "", "the library has a different PIPIT_ABI"};
  ConnectOptions to;
  bool is_broken = broken(urls);
  for (const auto& [text, field] : {std::pair(from.client.name, &to.name),
                                    {from.client.user, &to.user},
                                    {from.client.password, &to.password},
                                    {from.client.token, &to.token},
                                    {from.nkey, &to.nkey},
                                    {from.credentials, &to.credentials},
                                    {from.ca_file, &to.tls.ca_file},
                                    {from.cert_file, &to.tls.cert_file},
                                    {from.key_file, &to.tls.key_file},
                                    {from.inbox_prefix, &to.inbox_prefix}}) {
    is_broken = is_broken || broken(text);
    if (text.len > 0) *field = view(text);
  }
  if (is_broken) return Error{Errc::invalid_argument, 0, "", kBroken};
  to.echo = from.client.no_echo == 0;
  to.tls.handshake_first = from.tls_handshake_first != 0;
  if (from.timeout_ms != 0) to.timeout = milliseconds(from.timeout_ms);
  if (from.max_pending != 0) to.max_pending = from.max_pending;
  if (from.max_control_line != 0) to.max_control_line = from.max_control_line;
  read_reconnect_options(from, to);
  to.on_status = [call = from.on_status, context](const ClientStatus& status) {
    if (call != nullptr) pass_status(call, context.get(), status);
  };
  to.on_error = end_callback(from.on_error, context, "pipit_connect_url");
  return to;
}

}  // namespace

int pipit_connect_url(uint32_t abi, pipit_str urls, const pipit_connect_options* options,
                      pipit_client** out, pipit_error* err) {
  const auto wanted = read_connect_options(abi, urls, options);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (!wanted.ok()) return fail(err, __func__, wanted.error());
  auto client = pipit::connect(view(urls), wanted.value());
  if (!client.ok()) return fail(err, __func__, client.error());
  *out = make_handle(pipit_client{std::move(client).value()});
  return 0;
}

int pipit_connect_url_then(uint32_t abi, pipit_str urls, const pipit_connect_options* options,
                           pipit_on_connect on_done, void* ctx, pipit_release release,
                           pipit_error* err) {
  const Context context(ctx, release);
  const auto wanted = read_connect_options(abi, urls, options);
  if (!wanted.ok()) return fail(err, __func__, wanted.error());
  if (on_done == nullptr) return invalid(err, __func__, kNullCallback);
  const auto report = [on_done, context](Result<std::unique_ptr<Client>> client) {
    pipit_error why{};
    if (!client.ok()) fail(&why, "pipit_connect_url_then", client.error());
    on_done(context.get(),
            client.ok() ? make_handle(pipit_client{std::move(client).value()}) : nullptr, &why);
  };
  return answer(err, __func__, pipit::connect(view(urls), wanted.value(), report));
}

int pipit_client_status(const pipit_client* handle, pipit_on_status on_status, void* ctx,
                        pipit_error* err) {
  const Pinned client(handle);
  if (const char* fault = fault_of(client, on_status != nullptr, {}))
    return invalid(err, __func__, fault);
  pass_status(on_status, ctx, client->client->status());
  return 0;
}

int pipit_client_drain(pipit_client* handle, int64_t timeout_ms, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  return answer(err, __func__, client->client->drain(milliseconds(timeout_ms)));
}

int pipit_client_drain_then(pipit_client* handle, int64_t timeout_ms, pipit_on_code on_done,
                            void* ctx, pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                client->client->drain(milliseconds(timeout_ms), reporting(on_done, context)));
}

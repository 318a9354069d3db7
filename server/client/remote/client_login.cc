#include "server/client/remote/client_login.h"

#include <chrono>
#include <utility>

#include "pipit_config.h"
#include "protocol/ascii.h"
#include "protocol/json_writer.h"
#include "server/dial/key_login.h"

namespace pipit {
namespace {

std::string connect_line(const Dialed& dialed, const ConnectOptions& options,
                         const ClientLogin& login, const KeyLogin& key) {
  std::string line = "CONNECT ";
  proto::JsonWriter json(line);
  json.begin_object().field("verbose", false).field("pedantic", false).field("protocol", 1);
  json.field("lang", "C++").field("version", PIPIT_VERSION).field_if_set("name", options.name);
  json.field("echo", options.echo).field("tls_required", dialed.session != nullptr);
  json.field("headers", dialed.info.headers).field("no_responders", dialed.info.headers);
  const LeafUrl& url = dialed.url;
  if (url.has_password) {
    json.field("user", url.user).field("pass", url.password);
  } else if (!url.user.empty()) {
    json.field("auth_token", url.user);
  } else {
    json.field_if_set("user", login.user).field_if_set("pass", login.password);
    json.field_if_set("auth_token", login.token);
  }
  json.field_if_set("jwt", key.jwt)
      .field_if_set("nkey", key.nkey)
      .field_if_set("sig", key.signature);
  json.end_object();
  return line + "\r\n";
}

}  // namespace

Result<Greeted> dial_as_client(Dialer& dialer, const LeafUrl& url, const ConnectOptions& options) {
  const int64_t timeout_ns = std::chrono::nanoseconds(options.timeout).count();
  std::shared_ptr<Dialed> dialed = dialer.dial(
      url,
      {.tls = options.tls, .dial_timeout_ns = timeout_ns, .first_info_timeout_ns = timeout_ns});
  if (!dialed->fault.empty()) {
    const bool lacks_tls = !PIPIT_TLS && dialed->info.tls_required;
    const Errc code = dialed->timed_out ? Errc::timeout : Errc::io;
    return Error{lacks_tls ? Errc::not_built : code, 0, "connect", dialed->fault};
  }
  auto login = options.get_login ? options.get_login()
                                 : ClientLogin{options.user, options.password, options.token};
  if (!login.ok()) return login.take_error();
  if (!PIPIT_NKEYS && !(login->nkey.empty() && login->credentials_text.empty()))
    return Error{Errc::not_built, 0, "connect", "this pipit is built without nkeys"};
  const std::string& nonce = dialed->info.nonce;
  auto key = options.get_login ? sign_nonce_by_text(login->credentials_text, login->nkey, nonce)
                               : sign_nonce(options.credentials, options.nkey, nonce);
  if (!key.ok()) return key.take_error();
  std::string connect = connect_line(*dialed, options, login.value(), key.value());
  return Greeted{std::move(dialed), std::move(connect)};
}

// Servers differ in upper and lower case, and some add a cause after the known words.
Error server_error(std::string_view text) {
  constexpr size_t kLongest = 8192;
  const std::string words = proto::lowered(text.substr(0, text.find_first_of(":\"")));
  const auto has = [&](std::string_view part) { return words.find(part) != std::string::npos; };
  Errc code = Errc::io;
  if (has("timeout") || has("stale connection"))
    code = Errc::timeout;
  else if (has("permissions violation") || has("authorization") || has("authentication"))
    code = Errc::denied;
  else if (has("maximum") || has("too many"))
    code = Errc::exhausted;
  else if (has("slow consumer"))
    code = Errc::slow_consumer;
  else if (has("invalid"))
    code = Errc::invalid_argument;
  return {code, 0, "connect", std::string(text.substr(0, kLongest))};
}

}  // namespace pipit

// CONNECT (client to server) and INFO (server to client): the two JSON documents of the protocol.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pipit::proto {

// A field absent from the JSON keeps these defaults: `CONNECT {}` is verbose and pedantic.
struct Connect {
  bool verbose = true;
  bool pedantic = true;
  bool echo = true;
  bool headers = false;
  bool no_responders = false;
  bool tls_required = false;
  int64_t protocol = 0;
  std::string user, password, auth_token;
  std::string nkey, signature, jwt;
  std::string proxy_signature;  // of the proxy that speaks for the client
  std::string name, lang, version;
  // Relics: the server refuses whoever sets one of them to something else than this.
  std::string account;
  bool new_account = false;
  bool keep_subscriptions = false;  // Pipit's own: a later CONNECT that renews a token
};

// Parses the JSON of CONNECT as Go's decoder does; see JsonReader. Unknown fields are ignored, and `null` counts as `{}`.
// Fields that are absent or null keep their values from `before`, the previous CONNECT of the connection. Returns nothing
// if `json` is no object, or if a known field has the wrong type.
std::optional<Connect> parse_connect(std::string_view json, Connect before = {});
// Whether `json` is one object, or null. An INFO from a client has to be one, and is otherwise ignored.
bool is_json_object(std::string_view json);

struct Info {
  std::string server_id, server_name, version, go, host, git_commit;
  int proto = 1;
  int port = 0;
  bool headers = true;
  bool auth_required = false;
  bool tls_required = false;
  bool tls_verify = false;
  bool tls_available = false;
  bool jetstream = false;
  int64_t max_payload = 0;
  uint64_t client_id = 0;
  std::string client_ip, nonce, domain, cluster;
  int api_level = 0;
  std::vector<std::string> connect_urls;
  bool lame_duck = false;
  // Only in the INFO that follows the first PONG (2.12).
  bool connect_info = false;
  std::string remote_account;
  bool account_is_system = false;
};

// "INFO {...} CRLF" with the blank before CRLF and nats-server's field order. Appends.
void write_info(std::string& out, const Info& info);

}  // namespace pipit::proto

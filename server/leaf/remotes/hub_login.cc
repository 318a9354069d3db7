#include "server/leaf/remotes/hub_login.h"

#include <optional>
#include <vector>

#include "pipit_config.h"
#include "protocol/ascii.h"
#include "protocol/base64.h"
#include "server/accounts/account.h"
#include "server/broker/broker.h"
#include "server/crypto/nkey.h"
#include "server/files/read_file.h"

namespace pipit {
namespace {

// What stands between the lines "-----BEGIN ...-----" and "------END ...------", for each of them.
std::vector<std::string> armoured_parts(std::string_view text) {
  std::vector<std::string> parts;
  bool inside = false;
  while (!text.empty()) {
    const size_t end = text.find('\n');
    const std::string_view line = proto::trimmed(text.substr(0, end));
    text.remove_prefix(end == text.npos ? text.size() : end + 1);
    if (line.starts_with("---")) {
      inside = !inside;
      if (inside) parts.emplace_back();
    } else if (inside) {
      parts.back() += line;
    }
  }
  return parts;
}

std::string sign_nonce(const std::string& seed, const std::string& nonce, std::string& key,
                       std::string& signature) {
  const std::optional<nkey::KeyPair> pair = nkey::KeyPair::from_seed(seed);
  if (!pair || pair->kind() == nkey::Kind::curve) return "there is no valid seed of an nkey";
  key = pair->public_text();
  signature = proto::base64url_encode(pair->sign(nonce));
  return {};
}

}  // namespace

std::string say_hello(const Broker& broker, const Settings& settings, const Account& account,
                      const LeafRemote& remote, const DialedHub& hub, std::string& out) {
  proto::LeafConnect connect;
  connect.version = PIPIT_NATS_VERSION;
  connect.server_id = broker.server_id;
  connect.server_name = settings.tcp_info.server_name;
  connect.cluster = connect.server_name;  // as of any server without a cluster
  connect.domain = settings.tcp_info.domain;
  connect.jetstream = settings.tcp_info.jetstream;
  connect.account = account.name;
  connect.headers = connect.knows_senders = settings.tcp_info.headers;
  connect.deny_publish = remote.deny_imports;
  connect.isolate = remote.request_isolation;
  connect.is_hub = remote.hub;
  connect.user = hub.url.user;
  connect.password = hub.url.password;
  if (hub.url.password.empty()) connect.token = hub.url.user;
  std::string fault, key;
  if (!remote.credentials.empty()) {
    constexpr size_t kMaxCredentials = 1024 * 1024;
    auto text = read_text(remote.credentials, kMaxCredentials);
    if (!text.ok()) return text.error().text;
    const std::vector<std::string> parts = armoured_parts(text.value());
    if (parts.size() < 2) return "credentials file malformed";
    connect.jwt = parts[0];
    fault = sign_nonce(parts[1], hub.info.nonce, key, connect.signature);
  } else if (!remote.nkey.empty()) {
    fault = sign_nonce(remote.nkey, hub.info.nonce, connect.nkey, connect.signature);
  }
  if (fault.empty()) proto::write_leaf_connect(out, connect);
  return fault;
}

}  // namespace pipit

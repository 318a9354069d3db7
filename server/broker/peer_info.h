// PeerInfo: what the handshake has learnt of a client that comes by TLS, WebSocket or a proxy, or that has to sign a
// nonce. Other clients have none.
#pragma once
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pipit {

// Why a page must prove more than other clients: see server/ingress/untrusted_page.h.
struct PageTrust {
  std::string name;  // for errors: the unlisted host, or else the foreign origin
  bool is_foreign = false, has_unlisted_host = false;

  bool is_trusted() const { return !is_foreign && !has_unlisted_host; }
};

struct PeerInfo {
  using Headers = std::vector<std::pair<std::string, std::string>>;

  // The client that X-Forwarded-For names. Only Settings::client_host() says whether that may be believed.
  std::string forwarded_for;
  std::string tls_version, tls_cipher_suite, tls_pin;  // as in net::TlsPeer; empty: no TLS
  std::string certificate;                             // of the client, as DER
  std::string nonce;                                   // of the INFO that it was sent
  std::string proxy;                                   // as in LoginRequest
  std::string_view compression;  // of a link: its present mode, a static text; empty: none
  bool is_isolated = false;      // a link that is not sent the interest of other links
  bool by_websocket = false;     // a link by WebSocket, whichever side has opened it
  PageTrust page;
  // The certificate chain and the headers are kept only until the login.
  std::vector<std::string> chain;  // as in net::TlsPeer
  Headers headers;                 // of its HTTP request, as far as logins need them
};

}  // namespace pipit

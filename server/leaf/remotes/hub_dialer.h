// HubDialer: opens a connection to a hub and reads its INFO; the login (hub_login.h) follows. It blocks, so no reactor
// may call it.
#pragma once
#include <memory>
#include <optional>
#include <string>

#include "pipit/leafnodes.h"
#include "protocol/leaf/leaf_hello.h"
#include "server/config/leaf_url.h"
#include "transport/byte_stream.h"
#include "transport/platform/wake.h"
#include "transport/tls_session.h"
#include "transport/ws_client.h"

namespace pipit {

// A connection on which the hub has sent its first INFO.
struct DialedHub {
  DialedHub() = default;
  DialedHub(const DialedHub&) = delete;
  ~DialedHub();  // closes the connection, unless a link has taken it over

  int fd = -1;  // connected, non-blocking
  // The TLS session; null: no TLS. `sealed`: bytes that were read from the connection and not decrypted yet.
  std::unique_ptr<net::TlsSession> session;
  std::string sealed;
  net::PeerAddress peer;
  LeafUrl url;
  proto::LeafInfo info;
  std::string read_already;                      // bytes that followed the INFO
  std::optional<net::WsClientFrames> websocket;  // nullopt: no WebSocket
  std::string fault;                             // why dialing failed; empty: it succeeded
  int64_t connect_ns = 0;                        // until the hub's INFO had arrived, or TLS began
  bool was_hung_up = false;           // `fault` is that the handshake of TLS was not finished
  bool has_only_common_name = false;  // the verified certificate has no DNS name in subjectAltName
};

class HubDialer {
 public:
  // `early`: a CONNECT that is sent in the clear before the hub's INFO has arrived, which saves a round trip; empty:
  // none. dial() fails if the hub then asks for TLS. `dial_timeout_ns` begins when the host's name has been looked up.
  std::shared_ptr<DialedHub> dial(const LeafUrl& url, const LeafRemote& remote,
                                  int64_t dial_timeout_ns, std::string_view early = {});
  // [any thread] Ends the running dial(), and lets all later ones fail.
  void cancel();

 private:
  net::Wake cancelled_;
};

}  // namespace pipit

// Dialer: opens a connection to another server, as a leaf node or as a client, and reads its INFO. The login follows. It
// blocks, so no event loop may call it.
#pragma once
#include <memory>
#include <optional>
#include <string>

#include "pipit/leafnodes.h"
#include "protocol/leaf/leaf_hello.h"
#include "server/config/leaf_url.h"
#include "server/dial/failed_addresses.h"
#include "transport/byte_stream.h"
#include "transport/loop.h"
#include "transport/platform/wake.h"
#include "transport/tls/tls_session.h"
#include "transport/tls/tls_stream.h"
#include "transport/websocket/ws_client.h"

namespace pipit {

struct DialSettings {
  bool as_leaf = false;
  LeafTls tls = {};
  LeafProxy proxy = {};
  int64_t dial_timeout_ns = 0;  // begins when the host's name has been looked up
  int64_t first_info_timeout_ns = 0;
  bool ws_compression = false;
};

// A connection on which the other server has sent its first INFO.
struct Dialed {
  Dialed() = default;
  Dialed(const Dialed&) = delete;
  ~Dialed();  // closes the connection, unless a stream has taken it over

  // [the loop's thread] Makes a stream of the connection, once.
  std::unique_ptr<net::ByteStream> into_stream(net::Loop& loop, net::TlsScratch& scratch);

  int fd = -1;  // connected, non-blocking
  // The TLS session; null: no TLS. `sealed`: bytes that were read from the connection and not decrypted yet.
  std::unique_ptr<net::TlsSession> session;
  std::string sealed;
  net::PeerAddress peer;
  LeafUrl url;
  bool as_leaf = false;
  proto::LeafInfo info;
  std::string read_already;                      // bytes that followed the INFO
  std::optional<net::WsClientFrames> websocket;  // nullopt: no WebSocket
  std::string fault;                             // why dialing failed; empty: it succeeded
  int64_t connect_ns = 0;                        // until the INFO had arrived, or TLS began
  bool timed_out = false;                        // `fault` is that a step took too long
  bool was_hung_up = false;           // `fault` is that the handshake of TLS was not finished
  bool has_only_common_name = false;  // the verified certificate has no DNS name in subjectAltName
};

class Dialer {
 public:
  // Tries the host's addresses until one sends an INFO. Each address that accepts the connection gets the full timeouts.
  // If all fail, the result has the fault of the first of those.
  // `early`: a CONNECT that is sent in the clear before the INFO has arrived, which saves a round trip; empty: none.
  // dial() fails if the server then asks for TLS.
  std::shared_ptr<Dialed> dial(const LeafUrl& url, const DialSettings& settings,
                               std::string_view early = {});
  // The login after the last successful dial() has failed, so the next one prefers other addresses. Not during a dial().
  void skip_address() { failed_.add(address_); }
  // [any thread] Ends the running dial(), and lets all later ones fail.
  void cancel();

 private:
  net::Wake cancelled_;
  web::FailedAddresses failed_;
  net::SocketAddress address_;  // of the last successful dial()
};

}  // namespace pipit

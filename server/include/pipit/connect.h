// pipit/connect.h -- a Client of any NATS server, over a socket. It starts no server.
//
//   auto client = pipit::connect("nats://a.example.com,nats://b.example.com");
//
// pipit/client.h applies, with these differences. Defaults are those of nats.go, except `max_reconnects`.
//
// Home.       Each client has one thread, its home, which serves the socket and runs the callbacks. A
//             second thread exists while it dials.
// Publishing. Payloads are copied. While 4 MiB wait for the socket, a call waits for room, as for the
//             queue of pipit/client.h. A callback cannot wait, and may fill `max_pending`.
// Access.     The server checks permissions later, so calls do not return Errc::denied. `on_error` gets it,
//             and so does the callback of a request. A refused subscription has ended.
// Loss.       When the connection is lost, the client tries all servers that it knows, and renews its
//             subscriptions. Messages that were on the wire, in either direction, may be lost, and
//             their requests time out. A flush() that was in progress fails with Errc::io. Unsent and
//             new messages are kept up to `reconnect_buffer`; beyond it calls return
//             Errc::slow_consumer at once. A kept request counts as sent, even if its call ends.
// Lame duck.  `on_status` reports that the server is going to stop. The client stays until the server
//             closes the connection, so that not all clients move at once, and then tries it last.
// Closing.    Client::close() waits until the server has received all publishes, or has read nothing
//             for `timeout`, and until the home has destroyed all callbacks. In a callback it does not
//             wait, and the home sends the rest. While the client reconnects, close() drops the messages
//             that were kept; drain() waits for them.
// Fork.       Connect after fork(). In a child, the parent's clients and subscriptions can only be destroyed.
#pragma once
#include <pipit/callback.h>
#include <pipit/client.h>
#include <pipit/export.h>
#include <pipit/leafnodes.h>
#include <pipit/result.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace pipit {

// As for a leaf node: read "server" for "hub". If any field is set, all URLs use TLS.
using ClientTls = LeafTls;

// The secrets for one connection. Empty fields are not sent.
struct ClientLogin {
  std::string user = {}, password = {}, token = {};
  std::string nkey = {};              // the seed of a user, "SU..."
  std::string credentials_text = {};  // a JWT and its seed, as a file of credentials contains them
};

struct ConnectOptions {
  std::string name = {};  // shown by monitoring
  bool echo = true;       // the client's own subscriptions receive the messages that it publishes
  // "user:password@" or "token@" in a URL replaces these three. "user:@" has an empty password.
  std::string user = {}, password = {}, token = {};
  std::string nkey = {};         // the seed of a user, "SU..."
  std::string credentials = {};  // a file with a JWT and its seed; read for each attempt
  // If no field is set, the client still uses TLS with all servers once any URL or server requires
  // it.
  ClientTls tls = {};
  // The first tokens of the subjects on which replies arrive, for users who may not read "_INBOX.>".
  std::string inbox_prefix = "_INBOX";
  // The timeout for each step of a connection attempt: connecting, receiving INFO, and logging in.
  std::chrono::milliseconds timeout{2000};

  bool randomize = true;                   // false: URLs are tried in their order
  bool ignore_discovered_servers = false;  // true: ignore servers that a cluster announces
  // True: if no server can be reached at first, connect() returns a client that is reconnecting.
  bool retry_on_failed_connect = false;
  // Reconnect attempts per server before the client closes. Negative: unlimited.
  int max_reconnects = -1;
  // The first round has no pause. The pause before each further round doubles, from a sixteenth of
  // `reconnect_wait` to all of it, and a random part of `reconnect_jitter` is added.
  std::chrono::milliseconds reconnect_wait{2000};
  std::chrono::milliseconds reconnect_jitter{100}, reconnect_jitter_tls{1000};
  size_t reconnect_buffer = size_t{8} << 20U;  // bytes; 0: nothing is kept

  // The connection counts as lost if a PING is due, and nothing has arrived since `max_pings_out` of them.
  std::chrono::milliseconds ping_interval{120'000};
  int max_pings_out = 2;
  // The limit, in bytes, for messages queued for callbacks. Further messages are dropped, and
  // `on_error` gets Errc::slow_consumer. Replies and consumer messages each have a separate limit
  // of the same size.
  size_t max_pending = size_t{64} << 20U;
  // The server's limit for subjects, which it does not announce. Longer ones are Errc::exhausted.
  uint32_t max_control_line = 4096;

  // Callbacks of the client. `on_status`: the connection was lost or renewed, the server is in lame
  // duck mode, or the client has given up. Not for the connection that connect() returns, nor for close().
  std::function<void(const ClientStatus&)> on_status = nullptr;
  // An error that the server has sent, a failed attempt to reconnect, or dropped messages. Without it,
  // errors go to stderr, once for each outage or burst.
  std::function<void(const Error&)> on_error = nullptr;

  // Called for each connection, when the server has answered. Its result replaces `user`, `password`,
  // `token`, `nkey` and `credentials`; an error fails the attempt. It runs on the thread that dials, may
  // block for less than the server's time limit for logins, and must not use this client. close() waits for it.
  std::function<Result<ClientLogin>()> get_login = nullptr;
  // The client closes when each server has refused its login this many times in a row, with all of
  // `reconnect_wait` between the attempts. Negative: refusals count only towards `max_reconnects`.
  int max_refused_logins = 2;
};

// A sibling of `awaitables`, so that pipit::connect also finds connect(server) in pipit/await.h.
namespace over_socket {}
using namespace over_socket;
namespace over_socket {

// [any thread, not in a callback] Connects to one of `urls`, and waits until it has logged in. Commas
// separate the URLs: nats://host[:4222], tcp://, tls://, ws://host[:80][/path], wss://, or host[:port] alone.
// unix://[user:password@]PATH is a Unix socket, such as unix:///run/nats.sock; ws+unix:// speaks WebSocket
// on one. Percent-encode ? # % @ and commas in PATH. With TLS, the certificate has to name "localhost".
// The client ignores the addresses that a server announces over a Unix socket.
// Unix sockets are not supported on Windows.
// Errc::invalid_argument: a URL or option is not valid, or its file cannot be used. not_built: it needs
// TLS, WebSocket or nkeys. denied: the login was refused. exhausted: the server is full. io, timeout: no
// server was reached.
PIPIT_API PIPIT_ABI_TAG Result<std::unique_ptr<Client>> connect(
    std::string_view urls, const ConnectOptions& options = {}) noexcept;
// [any] Does not wait. Unless it returns an error, it calls `on_done` once, on the new client's thread.
PIPIT_API PIPIT_ABI_TAG Result<void> connect(std::string_view urls, const ConnectOptions& options,
                                             OnResult<std::unique_ptr<Client>> on_done) noexcept;

}  // namespace over_socket
}  // namespace pipit

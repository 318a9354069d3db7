// LeafUrl: the parsed URL of a remote of `leafnodes`, or of the server of a client.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace pipit {

struct LeafUrl {
  bool websocket = false;     // ws, wss
  bool secure = false;        // tls, wss: TLS even if the hub does not ask for it
  std::string host;           // a name or an address, without brackets
  int port = 7422;            // ws: 80, wss: 443
  std::string user;           // empty: none
  std::string password;       // empty: none
  std::string path = "/";     // of a WebSocket
  std::string query;          // of a WebSocket, with its '?'; empty: none
  std::string tls_name;       // that the certificate must have; empty: `host`
  bool has_password = false;  // also an empty one, as in "user:@host"
  std::string unix_path;      // of a Unix socket, which replaces `host` and `port`; empty: TCP

  const std::string& tls_host() const { return tls_name.empty() ? host : tls_name; }
  // For logs: scheme, host and port, or the path of a Unix socket.
  std::string shown() const;
};

// "nats://user:password@host:port", or "host:port" alone. nullopt: `text` is not valid. `port`: the default,
// except for WebSockets.
std::optional<LeafUrl> parse_leaf_url(std::string_view text, int port = 7422);

// parse_leaf_url() for a client, which also takes "unix://[user:password@]path" and "ws+unix://". Their host is
// "localhost".
std::optional<LeafUrl> parse_client_url(std::string_view text, int port);

// The URL of a server that the server at `by` has advertised as "host:port". It inherits the scheme
// and credentials of `by`.
std::optional<LeafUrl> announced_url(const LeafUrl& by, std::string_view text);

// "http://host:port", of a proxy. nullopt: `text` is not valid.
std::optional<LeafUrl> parse_proxy_url(std::string_view text);

}  // namespace pipit

// pipit/leafnodes.h -- connections between this server and other NATS servers, as leaf nodes.
//
// A connection joins one account of a leaf node and one account of its hub, which is another NATS
// server or a cluster. Clients of both sides then reach each other's subjects. Part of
// pipit/options.h.
#pragma once
#include <pipit/slow_consumer.h>
#include <pipit/tls.h>

#include <cstdint>
#include <string>
#include <vector>

namespace pipit {

// TLS of a connection to a hub. Without it TLS is used if the hub or the URL asks for it.
struct LeafTls {
  bool enabled = false;
  std::string ca_file =
      {};  // PEM; authorities for the hub's certificate; empty: those of the system
  std::string cert_file = {};  // PEM; the certificate sent to the hub; empty: none
  std::string key_file = {};   // the private key of cert_file
  // TLS begins before the hub sends its INFO. The hub needs the same setting.
  bool handshake_first = false;
  bool insecure = false;               // accept any certificate of the hub
  int64_t timeout_ns = 2'000'000'000;  // of the handshake
  // Instead of cert_file and key_file: several certificates. The hub gets one that it can verify.
  std::vector<TlsCertificate> certificates = {};
  // As in TlsOptions. Empty: the TLS library's defaults.
  std::string min_version = {};
  std::vector<std::string> cipher_suites = {}, curve_preferences = {};
  // Hex SHA-256 of the hub's SubjectPublicKeyInfo; if the list is not empty, a hub with another key
  // is refused.
  std::vector<std::string> pinned_certs = {};
  bool operator==(const LeafTls&) const = default;
};

// Stores messages for the hub, so that none is lost while the connection is down. They are stored
// in a stream of this server, which acknowledges each publish that has a reply subject, and are
// passed to a stream of the hub in the order of each subject; GUARANTEES.md has the exceptions.
// A message is removed when the hub has acknowledged it. Clients of this server receive it at once.
// An outbox needs Options::jetstream.enabled.
struct LeafOutbox {
  // The subjects to store, with wildcards; empty: no outbox. They do not pass the connection in
  // another way, in either direction, and must not overlap, even with another outbox of the account.
  std::vector<std::string> subjects = {};
  int64_t max_bytes = 0;   // beyond it the oldest messages are deleted; 0: none are deleted
  int64_t max_age_ns = 0;  // messages are deleted after this time; 0: never
  // The name of the stream. Each outbox of an account needs its own.
  std::string stream = "OUTBOX";
  // False: the outbox sends neither fast batches nor conditions, so a message that the hub has refused
  // or dropped may arrive after later ones. Use it for a nats-server whose streams cannot all have
  // `allow_batched`. The outbox does so by itself for such a stream with `republish`.
  bool ordered = true;
  bool operator==(const LeafOutbox&) const = default;
};

// An HTTP CONNECT proxy through which this server reaches a hub.
struct LeafProxy {
  std::string url = {};  // "http://host:port"; empty: none
  std::string user = {}, password = {};
  int64_t timeout_ns = 5'000'000'000;  // until the proxy has answered
  bool operator==(const LeafProxy&) const = default;
};

// Compression of a connection by S2. Each side compresses what it sends by its own mode, unless the
// other side has `off`. A WebSocket that has its own compression gets no S2.
struct LeafCompression {
  enum class Mode : uint8_t {
    // s2_auto, but off on a WebSocket, where S2 encloses the frames and some proxies refuse it.
    standard,
    off,
    accept,   // compress only if the other side asks for it
    s2_auto,  // by the round trip, see rtt_thresholds_ns
    // Pipit uses the same compression for these three modes. A nats-server with `accept` adopts the
    // mode.
    s2_fast,
    s2_better,
    s2_best,
  };
  Mode mode = Mode::standard;
  // For s2_auto: the longest round trips without compression, with s2_fast and with s2_better, in
  // ascending order. 0 leaves a step out. Empty: 10, 50 and 100 ms.
  std::vector<int64_t> rtt_thresholds_ns = {};
  bool operator==(const LeafCompression&) const = default;
};

struct LeafRemote {
  // Servers of one hub, such as "nats://user:password@host:7422". Schemes: nats, nats-leaf, leaf;
  // tls for TLS; ws and wss for WebSocket. Default ports: 80 for ws, 443 for wss, 7422 for the
  // others.
  std::vector<std::string> urls = {};
  std::string account = {};      // of this server; one of Options::accounts; empty: the global one
  std::string credentials = {};  // a file with a user's JWT and its key
  std::string nkey = {};         // instead of `credentials`: the seed of a user's key
  LeafTls tls = {};
  // Patterns, which may have wildcards.
  std::vector<std::string> deny_imports = {};  // subjects that are not taken from the hub
  std::vector<std::string> deny_exports = {};  // subjects that are not sent to the hub
  bool no_randomize = false;                   // try `urls` in their order, else in a random one
  bool disabled = false;                       // keep it in the configuration, and do not connect
  bool ignore_discovered_servers = false;      // use `urls` only, not those that the hub names
  bool request_isolation = false;  // the hub keeps the interest of its other leaf nodes to itself
  int64_t dial_timeout_ns = 0;     // of a TCP connection; 0: LeafnodeOptions::dial_timeout_ns
  int64_t first_info_timeout_ns = 5'000'000'000;  // until the hub's INFO has arrived
  // Exchanges the roles: this server is the hub, although it opens the connection. Use it if the
  // leaf node cannot reach this server.
  bool hub = false;
  LeafOutbox outbox = {};
  bool isolate = false;  // the hub gets neither interest nor messages of other leaf nodes
  LeafProxy proxy = {};
  bool ws_compression = false;  // compress a WebSocket, if the hub agrees
  LeafCompression compression = {};
  bool trust_sender_header = false;  // Pipit-User stays in messages from the hub: see User
  // Makes this server one of the hub's front-end servers, which share the account's sender
  // identities, history, presence and bans (RoomOptions). Implies trust_sender_header. At most one
  // remote per account may set it.
  bool rooms = false;
  bool operator==(const LeafRemote&) const = default;
};

// A user that only leaf nodes can log in as.
struct LeafUser {
  std::string name = {}, password = {};
  std::string nkey = {};        // instead of name and password: the public key of a user
  std::string account = {};     // the account that the leaf node joins; empty: the global one
  bool proxy_required = false;  // see User::proxy_required
  // The server reads more slowly from a leaf node that sends more. 0: no limit. The limits of the
  // same name in Options do not apply.
  int64_t max_msgs_per_second = 0;
  int64_t max_bytes_per_second = 0;
  bool operator==(const LeafUser&) const = default;
};

struct LeafnodeOptions {
  std::vector<LeafRemote> remotes = {};
  int64_t reconnect_ns = 1'000'000'000;       // pause before the next attempt
  int64_t dial_timeout_ns = 5'000'000'000;    // of a TCP connection
  int64_t ping_interval_ns = 10'000'000'000;  // silence of the hub before a PING
  uint32_t ping_max = 2;  // PINGs without an answer after which the connection is closed

  // This server as a hub: the port for leaf nodes.
  std::string host = {};  // empty: see Options::host
  int port = 0;           // 0: leaf nodes cannot connect; -1: any free port
  // The address "host:port" that leaf nodes use to connect again; empty: the open port.
  std::string advertise = {};
  bool no_advertise = false;  // send leaf nodes no address
  TlsOptions tls = {};
  // If the list is not empty, leaf nodes log in as one of these users. Otherwise they log in as the
  // users of Options::authorization.
  std::vector<LeafUser> users = {};
  int64_t login_timeout_ns = 0;  // time for the login of a leaf node; 0: 2 s, and longer with TLS
  std::string min_version = {};  // of NATS servers that connect, such as "2.10.0"; empty: any
  // Leaf nodes and hubs receive the subscriptions of this server's clients only, not those of
  // other links. Messages pass between links only through service imports.
  bool isolate = false;
  // The time within which the peer must read some pending bytes; 0: Options::write_deadline_ns.
  int64_t write_deadline_ns = 0;
  // Without `users`: the account that leaf nodes join. Empty: the account of their login.
  std::string account = {};
  LeafCompression compression = {};  // of leaf nodes that connect; a remote has its own
  bool trust_sender_header = false;  // Pipit-User stays in messages of leaf nodes that connect
  bool rooms = false;                // this hub is also a front-end server: see LeafRemote::rooms
  WriteTimeout write_timeout = WriteTimeout::standard;  // of links in both directions
  // Only `users` may log in, even if the list is empty. `users: []` in a configuration sets it.
  bool require_login = false;
  bool operator==(const LeafnodeOptions&) const = default;
};

// A connection to another server as leaf node or hub, or a remote that has none:
// Server::leafnodes(). Times are in nanoseconds; start_ns counts from 1970, UTC.
struct LeafnodeInfo {
  bool connected = false;    // for a link to a hub, true once its subscriptions have arrived
  bool is_spoke = false;     // this server is the leaf node, and the other one its hub
  std::string account = {};  // of this server
  std::string server = {};   // the peer's name; empty: not connected
  std::string host = {};     // its address
  uint16_t port = 0;
  std::vector<std::string> urls = {};  // of a remote without a connection, without passwords
  std::string fault = {};              // of such a remote: why the last attempt has failed
  uint64_t id = 0;                     // as in ConnectionEvent and /leafz
  int64_t start_ns = 0;        // Unix time: since when it is connected, or has no connection
  int64_t round_trip_ns = 0;   // 0: not measured yet
  uint64_t pending_bytes = 0;  // waiting to be sent
  uint64_t subscriptions = 0;  // subjects in which the other side is interested
  uint64_t sent_messages = 0, sent_bytes = 0;  // to the other side
  uint64_t received_messages = 0, received_bytes = 0;
  // Of a remote without a connection: the stream of its outbox; empty: it has none.
  std::string outbox = {};
};

// The status of a LeafOutbox, from Server::outboxes(). Counters are numbers of messages since the
// server started, unless noted otherwise.
struct OutboxInfo {
  std::string stream = {}, account = {};
  std::string fault = {};      // why the hub is not accepting messages; empty: no error
  uint64_t waiting = 0;        // now in the outbox: the hub has not acknowledged them
  uint64_t waiting_bytes = 0;  // the size of those messages
  uint64_t sent = 0;           // acknowledged by the hub
  uint64_t repeated = 0;       // sent again although the hub may have them
  uint64_t refused = 0;        // refused by the hub, and tried again later
  uint64_t deleted = 0;        // the oldest ones, by max_bytes or max_age; the hub never got them
  std::string warning = {};    // settings that block, limit or slow the outbox; empty: none
};

}  // namespace pipit

// The -ERR texts, exactly as sent between the single quotes, and the reasons a connection closes
// with (shown by /connz?state=closed and in WebSocket close frames).
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit::proto {

namespace err {
inline constexpr std::string_view kUnknownOperation = "Unknown Protocol Operation";
inline constexpr std::string_view kControlLine = "maximum control line exceeded";
inline constexpr std::string_view kMaxPayload = "Maximum Payload Violation";
inline constexpr std::string_view kAuthorization = "Authorization Violation";
// Followed by the cause and the remedy. It contains no login error, after two of which official clients stop reconnecting.
inline constexpr std::string_view kProtectedMode = "Protected Mode: ";
inline constexpr std::string_view kAuthTimeout = "Authentication Timeout";
inline constexpr std::string_view kAuthExpired = "User Authentication Expired";
inline constexpr std::string_view kAccountExpired = "Account Authentication Expired";
inline constexpr std::string_view kAuthRevoked = "User Authentication Revoked";
inline constexpr std::string_view kMaxConnections = "maximum connections exceeded";
inline constexpr std::string_view kMaxAddressConnections =
    "maximum connections from this address exceeded";
inline constexpr std::string_view kMaxFailedLogins =
    "too many failed logins from this address, try again later";
inline constexpr std::string_view kMaxAccountConnections =
    "maximum account active connections exceeded";
inline constexpr std::string_view kMaxSubscriptions = "maximum subscriptions exceeded";
// They begin like the errors that clients know. The cause follows.
inline constexpr std::string_view kNoMemoryForConnection = "maximum connections exceeded: ";
inline constexpr std::string_view kNoMemoryForSubscription = "maximum subscriptions exceeded: ";
inline constexpr std::string_view kInvalidSubject = "Invalid Subject";
inline constexpr std::string_view kInvalidPublishSubject = "Invalid Publish Subject";
inline constexpr std::string_view kInvalidClientProtocol = "invalid client protocol";
inline constexpr std::string_view kNoRespondersNeedsHeaders =
    "no responders requires headers support";
inline constexpr std::string_view kStale = "Stale Connection";

// The permission errors name what was refused, quoted as Go's %q does.
std::string publish_violation(std::string_view subject);
std::string reply_violation(std::string_view reply);
// An empty `queue` is an ordinary subscription.
std::string subscribe_violation(std::string_view subject, std::string_view queue = {});
// For a subscription that existed when the permissions changed.
std::string subscription_removed(std::string_view subject, std::string_view queue,
                                 std::string_view sid);
std::string too_many_tokens(std::string_view subject);

// True if a server that sends `error` has read the client's CONNECT, and does not admit it.
bool is_refusal(std::string_view error);
}  // namespace err

enum class CloseReason : uint8_t {
  client_closed,
  auth_timeout,
  auth_violation,
  auth_expired,
  auth_revoked,
  tls_handshake_error,
  slow_consumer_pending,
  slow_consumer_deadline,
  write_error,
  read_error,
  parse_error,
  stale_connection,
  protocol_violation,
  bad_client_protocol,
  max_connections,
  address_limit,  // one address has too many
  max_account_connections,
  max_control_line,
  max_payload,
  max_subscriptions,
  no_responders_needs_headers,
  server_shutdown,
  kicked,
  proxy_not_trusted,
  proxy_required,
  duplicate_client_id,  // another MQTT client with the same id has connected
};

// As in nats-server's ClosedState: "Protocol Violation", "Slow Consumer (Pending Bytes)", ...
std::string_view reason_text(CloseReason reason);
// The WebSocket close code that goes with it: 1000, 1001, 1002, 1008, 1009, 1011, 1015.
uint16_t websocket_close_code(CloseReason reason);
// False for read and write errors, slow consumers and TLS failures: pending output is dropped.
bool flush_before_close(CloseReason reason);

}  // namespace pipit::proto

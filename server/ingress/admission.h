// Admission: applies the rules of logins and limits to one connection, whatever protocol it speaks.
//
//   open() -> [await_login()] -> log_in() -> RemoteEndpoint::on_logged_in() -> enter() -> pace() for each message
//
// It checks the limits of the address, the login, the limits of the account and the rate. It checks them again after a
// reload and after a new JWT of the account, and it ends the login when that expires. In each case a refusal goes to
// RemoteEndpoint::reject(), which only has to put it into the words of its protocol.
//
// No limit closes an open connection, and the log names each limit at most once a second. A trusted proxy's connection counts
// for the visitor's address; by HTTP only until the answer. An event stream costs one message of the rate for each subject.
// With `no_auth_user`, the WebSocket of an address with too many failed logins still opens, so official clients that then
// log in report a timeout after 20 s.
//
// A member of its RemoteEndpoint, and used on that reactor.
//
// After a reload, a client that has logged in by the options is checked against the new ones. To compare a new bcrypt
// hash, the server keeps the client's password in memory, once for all connections of a user. Other clients stay while
// their account exists and their LoginProof is valid, and get its new rights. A client whose user moves to another account is disconnected.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/connect_info.h"
#include "protocol/errors.h"
#include "protocol/permit.h"
#include "server/auth/login.h"
#include "server/broker/peer_info.h"
#include "server/broker/settings.h"
#include "server/ingress/address_slot.h"
#include "transport/timer_heap.h"
#include "transport/websocket/ws_handshake.h"

namespace pipit {

class RemoteEndpoint;

class Admission final : private net::Timer {
 public:
  Admission(RemoteEndpoint& client, AddressSlot address);
  ~Admission() override;

  // Counts the connection, sends the greeting, and rejects the connection if it exceeds a limit.
  // Without this call no rule applies, as on an outgoing link.
  void open();
  // Call it when the connection closes. Cancels the pending login and the timers.
  void stop();
  // Stops counting the connection for its address.
  void leave_address();

  // ---- The login.
  // Starts the time in which the client has to log in, or starts it again.
  void await_login();
  bool awaits_login() const { return awaits_login_; }
  // True if a client that sends no credentials becomes a configured user.
  bool has_default_user() const;
  // True if protected mode refuses the client unless it logs in, although its port requires no login.
  bool is_outsider() const;
  // Fills in missing credentials from the cookies of the HTTP request.
  void add_cookies(proto::Connect& connect) const;
  // Starts authentication, and pauses reading until it ends. `connected`: see LoginRequest.
  void log_in(proto::Connect&& connect, bool connected = true);
  // True if the client may stay accepted during another log_in(). Its present login then applies until the decision, and can
  // expire or be withdrawn. If the new login has the same identity and account, it keeps the subscriptions that it allows.
  bool may_renew() const;
  // Logs the refusal of a login, and rejects the client. `why` is for the log only.
  void deny(std::string_view why, proto::CloseReason reason = proto::CloseReason::auth_violation);
  // Like deny(), but the error for a web page ends with `notice`.
  void deny_with_notice(std::string_view why, std::string_view notice);
  // Counts the client in its account, and starts its rate and expiry. False: it was rejected, as the account is full or
  // memory_limit leaves no room for it.
  bool enter();
  // See LoginGrant::by_settings.
  bool by_settings() const { return by_settings_; }
  // True if the client has logged in without credentials.
  bool is_anonymous() const { return unnamed_; }
  // The rules of the server, the account, the user, or the client's own choice.
  std::vector<SlowConsumerRule> slow_consumer_rules() const;

  // ---- The rate.
  // True if a rate applies, so that each publish and each subscription needs pace().
  bool paces() const { return paces_; }
  // Charges the next operation, of `size` bytes with its subjects. Beyond the rate, reading pauses: the client's socket
  // fills, and nothing is lost. False: the user is in debt, perhaps by another connection, so leave the operation unread.
  // Call it as soon as the size is known, so that no payload waits in memory, and again until it returns true for the
  // complete operation. Only the first call charges.
  [[nodiscard]] bool pace(size_t size, bool is_complete);
  // Charges what pace() or book() could not know. The next operation waits for it.
  void charge(size_t messages, size_t bytes);
  // Call it after each parse of a compressed stream, if paces(). Bytes that decompression has added count towards the rate
  // also in operations that pace() does not see. `parsed` bytes were handled, and `unparsed` ones remain.
  void pace_inflated(size_t parsed, size_t unparsed);
  // The rate limit that JetStream applies to redeliveries and schedules of this client.
  proto::Permit::Rate rate() const;
  // True if an operation would have to wait for more than ten seconds.
  bool is_far_in_debt();
  // These forward to the user's HistoryAllowance. Without a rate limit there is no wait.
  int64_t history_wait_ns(const HistoryRange& range);
  void count_history(const HistoryRange& range, size_t messages, size_t bytes);

  // ---- Changes.
  void on_reload(const Settings& before);
  void on_account_changed();
  void on_clock_step();
  // Closes the client, because a reload has invalidated its login. `why` is for the log only.
  void turn_away(std::string_view why = "its password or token has changed");
  // See Endpoint::revoke_login().
  void revoke_login(std::string_view notice);
  // A PROXY header has named the client after it was greeted.
  void on_address_known();

  // ---- For a connection that carries HTTP requests, which a proxy may share among its clients.
  // Like log_in(), for each request with other credentials. `issued_ns`: the Unix time of the token of POST /token that stands
  // for them; 0: the client has sent them itself.
  void log_in_by_http(Credentials credentials, PeerInfo::Headers headers, PageTrust page,
                      int64_t issued_ns);
  // True if the login was refused by max_failed_logins_per_minute, whatever its credentials were.
  bool was_blocked() const { return was_blocked_; }
  // A request needs no login, so that of an earlier request ends. Until the next log_in_by_http(), the deadlines of HTTP
  // alone end the connection.
  void forget_login();
  // A request has another X-Forwarded-For. True: the client's address has changed, so it has to log in again.
  bool change_client(const net::WsUpgrade& request);
  // After a response, stops counting a trusted proxy's connection for the client's address. False:
  // it is not such a connection.
  bool leave_client();
  bool address_is_full() const;
  // Charges an HTTP request, instead of pace(). Returns its delay in nanoseconds, or nullopt if too
  // many requests are waiting; then nothing is charged.
  std::optional<int64_t> book(size_t messages, size_t bytes);
  void choose_slow_consumer_rules(std::vector<SlowConsumerRule> rules);
  // Prepares the socket for a new connection. Frees the address slot, and returns the TLS details, or null.
  std::unique_ptr<PeerInfo> release_socket();

 private:
  using RequestRef = std::shared_ptr<const LoginRequest>;
  struct Limits;

  Reactor& reactor() const;
  const Settings& settings() const;
  Limits& limits();
  std::string_view client_host() const;
  void log_limit(AbuseGuard::Limit limit);
  void log_denial(std::string_view why) const;

  bool reserve_connection();
  // Rejects the client and returns true if `lack`, a result of ClientMemory, is not empty.
  bool rejects_for_memory(const std::string& lack);
  bool charge_login();
  void count_address();
  void refuse_full_address();
  FailedLogins failed_logins() const;
  // Rejects the client and returns true if its address has reached max_failed_logins_per_minute.
  bool rejects_blocked_address();
  void authenticate(const RequestRef& request);
  LoginDecision new_decision(const RequestRef& request);
  void await_decision(const LoginDecision& decision);
  // True if the login was refused, or waits until the bans of the hub are known.
  bool is_stopped_by_bans(const LoginRequest& request, const AuthResult& accepted);
  void finish_login(const LoginRequest& request, AuthResult result);
  void announce_refusal(const AuthResult& result, std::string_view why);
  void apply_grant(const LoginRequest& request, LoginGrant grant);
  void apply_rights(std::shared_ptr<const PermissionSet> rights);
  bool filters_subscriptions(const Settings& rules) const;
  bool lacks_name() const;
  // True if protected mode refuses the client as this user. The arguments are those of a LoginGrant.
  bool is_shut_out(bool by_settings, std::string_view user) const;
  void refuse_outsider();

  void set_expiry(int64_t unix_ns);
  int64_t expiry_ns() const;
  void check_proof();
  void end_login(std::string_view why, proto::CloseReason reason, std::string_view error = {});
  void take_new_rights(const Settings& before);
  void on_timer(int64_t now_ns) override;

  void apply_account_limits();
  void enforce_account_limits();
  const User* configured_user() const;
  void apply_rates();
  bool has_rate() const;
  bool is_anonymous(const LoginRequest& request) const;
  std::string shared_rate_key() const;
  std::string history_key() const;
  RateBucket& bucket();
  void pause_for(int64_t wait_ns);
  void on_pace_timer();

  void check_login_again(const Settings& before);
  bool secret_still_matches(const Secret& now, const std::optional<Secret>& before);

  RemoteEndpoint& client_;
  std::unique_ptr<Limits> limits_;           // null: no limit for its address or its rate applies
  std::unique_ptr<LoginDecision> decision_;  // while the login is being decided
  bool is_open_ : 1 = false;
  bool awaits_login_ : 1 = false;
  bool has_account_ : 1 = false;  // a login has named one, so its limits apply
  bool unnamed_ : 1 = false;      // it gave no credentials, whatever name it has now
  bool by_settings_ : 1 = true;
  bool anonymous_ : 1 = false;  // it shares its identity with all anonymous clients
  bool paces_ : 1 = false;
  bool was_blocked_ : 1 = false;
  bool is_reserved_ : 1 = false;  // see MemoryLedger::take_reserved_connection()
};

}  // namespace pipit

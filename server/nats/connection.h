// Connection: an Endpoint on a wire, from INFO to its close. Bytes in become protocol events,
// events become publishes and subscriptions; what it is owed collects in Outbound and is flushed
// once a loop turn. connection_verbs.cc has what each verb does.
#pragma once
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/connect_info.h"
#include "protocol/parser.h"
#include "server/auth/abuse_guard.h"
#include "server/auth/login.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/buffers/inbound.h"
#include "server/buffers/outbound.h"
#include "transport/byte_stream.h"
#include "transport/tls_stream.h"
#include "transport/ws_handshake.h"

namespace pipit {

struct ConnectionGuard;
struct SlowReader;

class Connection final : public Endpoint, private net::StreamHandler {
 public:
  // A new one on `reactor`. Its stream may need it (WebSocket: to say that it is open), so that is
  // made in between. `make` returns null if nothing came of it.
  using MakeStream = std::function<std::unique_ptr<net::ByteStream>(Connection&)>;
  static void adopt(Reactor& reactor, Wire wire, const MakeStream& make);

  Connection(Reactor& reactor, uint32_t slot, uint64_t cid, Wire wire);
  ~Connection() override;

  void upgraded(const net::WsUpgrade& upgrade);
  // The client does not speak NATS: another endpoint gets its stream, and this one ends. In place of upgraded().
  std::unique_ptr<net::ByteStream> give_away();
  // The client speaks HTTP: `make` gets the stream, and returns one that translates. upgraded() follows.
  using Translate =
      std::function<std::unique_ptr<net::ByteStream>(std::unique_ptr<net::ByteStream> below)>;
  void translate(const Translate& make);
  // The next CONNECT may come from another user by the same HTTP connection. It logs in with `credentials`, whatever
  // it says itself. `headers`: as WsUpgrade::headers.
  void expect_login(Credentials credentials,
                    std::vector<std::pair<std::string, std::string>> headers);
  // The same HTTP connection asks for a WebSocket: this one closes, and a new one is adopted with the stream of `make`.
  void pass_on(const MakeStream& make);
  // The same HTTP connection brings a request with another X-Forwarded-For, because a proxy shares it among its
  // clients. True: the client's address is another one now, so it has to log in again.
  bool change_client(const net::WsUpgrade& request);
  // The request is answered, so the connection of a trusted proxy counts for no address until change_client(). False:
  // it is no such connection.
  bool leave_client();
  // Charges a request of HTTP to the limits for rates, in place of the operations that it becomes. Returns the
  // nanoseconds that it has to wait. Nothing: too many wait already, and it was not charged.
  std::optional<int64_t> book(size_t messages, size_t bytes);
  // Of a body whose size was not known to book(). The next request waits for them.
  void book_bytes(size_t bytes);
  // Its address has more connections than it may have.
  bool crowded() const { return crowd() > 0; }
  // The client's own choice for these subjects, in place of Options::slow_consumer and the like.
  void choose_slow_rule(SlowConsumer action, const std::vector<std::string>& subjects);
  // The stream that is going to be opened does TLS; `tls` is it, on TCP. Then what it tells.
  void await_tls(net::TlsStream& tls) { tls_ = &tls; }
  void tls_hello();
  void tls_open(const net::TlsPeer* peer);
  // The stream may begin with a proxy's word on who it is. Then what came of it.
  void await_proxy() { proxied_ = true; }
  // Where the server has users, this client has to log in as one of them: no_auth_user does not count for it.
  void want_name() { wants_name_ = true; }
  void know_proxied(std::string_view fault);

  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;
  Delivered deliver_alike(const router::SubRef& ref, const proto::Message& message,
                          const net::SlabRef& slab, uint64_t origin_cid,
                          SharedText& texts) override;
  bool send_no_responders(const router::SubRef& ref, const proto::Message& message) override;
  void flush() override;
  bool send_lame_duck() override;
  void on_settings(const Settings& before) override;
  bool close_as_surplus() override;
  void check_login() override;
  void turn_away() override;
  void turn_away_proxy();

 private:
  // Takes the stream and starts it. TCP: INFO goes out; WebSocket: once upgraded() says so.
  void open(std::unique_ptr<net::ByteStream> stream);

  // Endpoint
  void on_held() override { stream_->pause_reading(); }
  void on_released() override;
  void on_close() override;
  void on_removed(const SubscriptionRecord& sub) override;
  size_t pending_bytes() const override;
  const net::PeerAddress& peer() const override { return stream_->peer(); }

  // StreamHandler
  std::span<std::byte> on_alloc() override;
  void on_read(size_t n) override;
  void on_writable() override;
  void on_end(int sys_errno, uint16_t code, std::string_view why) override;
  bool admits(const net::WsUpgrade& upgrade) override;

  void process(std::string_view bytes);
  // After a read of `n` bytes from a stream that compresses: pauses when it is time for other clients.
  void let_others(size_t n);
  void parse(std::string_view& bytes, size_t& operation_size);
  bool parsing_allowed() const { return !closing_ && !held(); }

  // connection_verbs.cc
  void handle(proto::Event event);
  bool check_publish();
  // After it said no, to what has come of an `operation`.
  void trace_surplus(std::string_view operation);
  void on_fault();
  proto::Connect said_before() const;
  void on_connect();
  void on_publish(bool with_headers);
  void watch_publish(const proto::Args& args);
  friend class Endpoint;
  static constexpr bool kByWire = true;
  void refuse_publish(const proto::Message& message, bool by_rights) override;
  void accept_publish() override { send_ok(); }
  void on_mapped(std::string_view from, std::string_view to) override;
  void on_subscribe();
  void on_unsubscribe();
  void on_ping();
  void on_pong();

  // connection_login.cc
  // Has it decided who it is; then, at once or later, finish_login(). `connected`: by a CONNECT.
  void log_in(proto::Connect&& connect, bool connected);
  void ask_judges(const std::shared_ptr<const LoginRequest>& request);
  void finish_login(const LoginRequest& request, AuthResult verdict);
  // Fills in credentials from cookies that the CONNECT leaves out.
  void add_cookies(proto::Connect& connect) const;
  // True if want_name() was called, and the client has shown no credentials where they are needed.
  bool lacks_name() const;
  // As Authorization::no_auth_user. False: nobody may come without a CONNECT.
  bool enter_without_connect();
  void expire_at(int64_t unix_ns);
  void after_connect();
  // False: its account has as many as may be, and it is closing.
  bool entered();
  // Authorization has changed: the client gets its new rights, or is disconnected.
  void on_new_rules(const Settings& before);
  bool login_holds(const Settings& before) const;
  bool meets(const Secret& now, const std::optional<Secret>& was);
  bool on_login_timer();

  // connection_guard.cc
  ConnectionGuard& guard();
  void know_peer();
  void know_forwarded(const net::WsUpgrade& upgrade);
  void count_address(std::string_view host);
  int64_t crowd() const;
  bool refuse_crowd();
  // Its address has failed to log in so often that it has to wait.
  bool is_guesser();
  bool refuse_guesser();
  void count_failed_login();
  // Says so in the log, if nobody did a moment ago.
  void met(AbuseGuard::Limit limit, std::string_view what);
  // It has published or subscribed. Nothing to do without limits.
  void pace(size_t size);
  RateBucket& bucket();
  void take_rates();
  void on_pace_timer();
  void on_new_limits();

  // connection_limits.cc
  void take_limits(const AccountLimits& limits);
  bool join_account();
  void on_account_limits();

  // connection_slow.cc
  // Applies the rules of Options::slow_consumer, or those of its account or user.
  void take_slow_rules();
  // Called while the client is behind or messages wait in late_. True: a copy waits there.
  bool keep_late(const router::SubRef& ref, const SubscriptionRecord& sub,
                 const proto::Message& message);
  // Sends what waits in late_ until the client is behind.
  void catch_up();
  void send_late_before_pong();
  void send_late_until(bool (Connection::*has_enough)() const);
  bool is_blocked() const { return blocked_; }
  // Before UNSUB: the client expects what was published for the subscription until then.
  void send_late_of(const SubscriptionRecord& sub);
  // The first message that waits in late_.
  void send_late();
  void renew_unjudged();
  // The stream takes no more, or a PONG is overdue (ReadReceipts). Requires late_.
  bool reads_too_slowly() const;
  // Before a write: appends a PING if one is due.
  void ask_for_receipt();
  void await_receipt();
  void take_receipt();  // a PONG has come

  // connection_tls.cc
  void begin_tls();
  bool tls_due() const;
  bool on_tls_timer();
  void tls_failed(std::string_view why);
  const std::vector<std::string>& pinned_certs(const Settings& settings) const;
  bool pinned() const;

  void send(std::string_view text);
  void queued();  // after anything of our own went into outbound_
  Delivered judge_with(size_t more);
  // For a client that judge() has found to be behind. `pending`: bytes that wait for it.
  Delivered how_far_behind(size_t pending);
  // After a message did. What is flushed inside a turn is still in the cache.
  void given() {
    reactor_.mark_dirty(*this);
    if (outbound_.pending() >= (compresses_ ? kEarlyDeflate : kEarlyFlush) && !blocked_) flush();
  }
  void send_ok() {
    if (verbose_) [[unlikely]]
      say_ok();
  }
  void say_ok();
  void append_ping();  // to outbound_; the caller has it flushed
  void send_error(std::string_view text);
  // Refuses a request and keeps the client. The log has the first ones, as `line`: it may try any
  // number of times.
  void refuse(std::string_view text, std::string_view line);
  void say_denied(std::string_view why = {}) const;
  void say_unexpected(std::string_view operation) const;
  void close_with(std::string_view error, proto::CloseReason reason);
  // The first INFO, and who comes over the limit of connections goes again.
  void greet();
  // That behind the first PONG, for clients that know more than one.
  void send_connect_info();
  void send_info(void (*change)(proto::Info& info, const Connection& self) = nullptr);
  // Where reactor_.tracing(). `words`: with one blank between those that are not empty.
  void trace(const char* direction, std::initializer_list<std::string_view> words) const;
  void trace_payload(const char* direction, std::string_view headers, std::string_view body) const;

  void watch_write();
  void hang_up();
  void drop();  // before it was greeted
  void arm_liveness(int64_t delay_ns);
  void arm_first_deadline();
  // How long a client may send nothing before it gets a PING.
  int64_t ping_interval_ns() const;
  void on_liveness_timer();
  void on_write_timer();

  // So much is sent within a turn already, while it is in the cache. Of text to compress it is more: little
  // is left of it, and the call into the kernel costs the same.
  static constexpr size_t kEarlyFlush = 64 * 1024, kEarlyDeflate = 256 * 1024;
  // After so many inflated bytes a client waits for the reactor's next turn. A plain socket reads as much.
  static constexpr uint32_t kInflatedAtOnce = 256 * 1024;
  // A client that has taken less than kTakenMin bytes in kStoppedNs counts as stopped. The time is long
  // because on a busy machine a client that reads may not run for tens of milliseconds.
  static constexpr int64_t kStoppedNs = 200'000'000;
  static constexpr size_t kTakenMin = 32 * 1024;

  std::unique_ptr<net::ByteStream> stream_;
  net::TlsStream* tls_ = nullptr;           // stream_, while TLS has not begun or not succeeded
  std::unique_ptr<ConnectionGuard> guard_;  // null: no limit for addresses and users is set
  std::unique_ptr<LoginDecision> login_;    // while it is being decided
  std::unique_ptr<SlowReader> late_;        // null: no message may be dropped
  std::unique_ptr<std::vector<SlowConsumerRule>> chosen_slow_rules_;
  std::unique_ptr<Credentials> shown_;  // by HTTP, for the next CONNECT
  proto::Parser parser_;
  Inbound inbound_;
  Outbound outbound_;
  MemberTimer<Connection> liveness_timer_, write_timer_;
  int64_t last_ping_ns_ = 0;
  int64_t last_read_ns_;       // of any bytes
  int64_t taken_ns_ = 0;       // when the client last took bytes, while blocked_
  size_t unsent_ = 0;          // ByteStream::unsent_bytes() at that time
  uint64_t flushed_msgs_ = 0;  // of traffic_.out_msgs
  // With more bytes pending, deliver() looks closer: three quarters of max_pending, or 0 while late_ may be needed.
  size_t unjudged_max_ = 0;
  int64_t max_payload_;  // of the server or its account; negative: none
  uint32_t pings_out_ = 0;
  uint32_t inflated_ = 0;  // bytes read since the last pause for other clients, if compresses_
  uint8_t protocol_ = 0;
  uint8_t refusals_ = 0;  // that are in the log
  // The defaults of nats-server for a client that never sends CONNECT.
  bool verbose_ : 1 = true, pedantic_ : 1 = true;
  bool awaiting_auth_ : 1 = false;
  bool wants_name_ : 1 = false;  // see want_name()
  bool unnamed_ : 1 = false;     // it gave no credentials, whatever name it goes by
  bool by_settings_ : 1 = true;  // LoginGrant::by_settings
  bool first_pong_sent_ : 1 = false;
  bool proxied_ : 1 = false;     // who it is may be said later
  bool blocked_ : 1 = false;     // the stream took less than all
  bool compresses_ : 1 = false;  // the stream does
  bool translated_ : 1 = false;  // see translate()
  bool watched_ : 1 = false;     // it has guard_ or late_
};

}  // namespace pipit

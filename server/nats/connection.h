// Connection: a client that speaks NATS, from INFO to its close. Bytes become protocol events, and events become publishes
// and subscriptions (connection_verbs.cc). Messages for it collect in Outbound, which is written once in a turn.
#pragma once
#include <initializer_list>
#include <memory>
#include <string_view>

#include "protocol/connect_info.h"
#include "protocol/parser.h"
#include "server/broker/backpressure/paused_publishers.h"
#include "server/ingress/socket_endpoint.h"

namespace pipit {

struct SlowReader;

class Connection final : public SocketEndpoint<Connection> {
 public:
  // An Ingress::OpenEndpoint.
  static RemoteEndpoint& accept(Reactor& reactor, Accepted accepted);

  Connection(Reactor& reactor, uint32_t slot, Accepted&& accepted);
  ~Connection() override;

  // Endpoint
  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;
  Delivered deliver_alike(const router::SubRef& ref, const proto::Message& message,
                          const net::SlabRef& slab, uint64_t origin_cid,
                          SharedText& texts) override;
  bool send_no_responders(const router::SubRef& ref, const proto::Message& message) override;
  void pause_publisher(const Origin& publisher) override;
  bool has_room(size_t bytes) override;
  void flush() override;
  bool send_lame_duck() override;
  void on_settings(const Settings& before) override;

 private:
  friend SocketEndpoint;

  // Endpoint
  void on_removed(const SubscriptionRecord& sub) override;
  size_t pending_bytes() const override;
  void report_error(std::string_view text) override { send_error(text); }

  // RemoteEndpoint
  void greet() override;
  void on_logged_in(bool connected) override;
  void reject(proto::CloseReason reason, std::string_view error) override;
  void apply_rights(std::shared_ptr<const PermissionSet> rights) override;
  void on_limits_changed() override;

  // SocketEndpoint
  size_t parse(std::string_view& bytes);
  void before_close();
  void on_room();
  void on_write_deadline();
  size_t queued_bytes() const;

  // connection_verbs.cc
  void handle(proto::Event event);
  bool has_turn(std::string_view bytes);
  bool check_publish();
  // After it said no, to what has come of an `operation`.
  void trace_surplus(std::string_view operation);
  void on_fault();
  proto::Connect said_before() const;
  void on_connect();
  void on_publish(bool with_headers);
  friend class Endpoint;
  static constexpr bool kByWire = true;
  void refuse_publish(const proto::Message& message, bool by_rights) override;
  void refuse_header(const proto::Message& message, std::string_view name) override;
  void accept_publish() override { send_ok(); }
  void on_mapped(std::string_view from, std::string_view to) override;
  void on_subscribe();
  void on_unsubscribe();
  void on_ping();
  void on_pong();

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

  Delivered deliver_any(const router::SubRef& ref, SubscriptionRecord& sub,
                        const proto::Message& message, const net::SlabRef& slab,
                        uint64_t origin_cid);
  Delivered judge_with(size_t more);
  // For a client that check_pending() has found to be behind. `pending`: bytes that wait for it.
  Delivered how_far_behind(size_t pending);
  // After a message did. What is flushed inside a turn is still in the cache.
  [[gnu::always_inline]] void given() {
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
  void say_unexpected(std::string_view operation) const;
  // That behind the first PONG, for clients that know more than one.
  void send_connect_info();
  void send_info(void (*change)(proto::Info& info, const Connection& self) = nullptr);
  // Where reactor_.tracing(). `words`: with one blank between those that are not empty.
  void trace(const char* direction, std::initializer_list<std::string_view> words) const;
  void trace_payload(const char* direction, std::string_view headers, std::string_view body) const;

  // Over HTTP the server answers PINGs itself.
  bool is_http() const { return way_.protocol == Protocol::http; }
  void arm_liveness(int64_t delay_ns);
  // How long a client may send nothing before it gets a PING.
  int64_t ping_interval_ns() const;
  void on_liveness_timer();

  // So much is sent within a turn already, while it is in the cache. Of text to compress it is more: little
  // is left of it, and the call into the kernel costs the same.
  static constexpr size_t kEarlyFlush = 64 * 1024, kEarlyDeflate = 256 * 1024;
  // A client that has taken less than kTakenMin bytes in kStoppedNs counts as stopped. The time is long
  // because on a busy machine a client that reads may not run for tens of milliseconds.
  static constexpr int64_t kStoppedNs = 200'000'000;
  static constexpr size_t kTakenMin = 32 * 1024;

  std::unique_ptr<SlowReader> late_;  // null: no message may be dropped
  PausedPublishers paused_;
  proto::Parser parser_;
  MemberTimer<Connection> liveness_timer_;
  int64_t last_ping_ns_ = 0;
  size_t unsent_ = 0;          // ByteStream::unsent_bytes() at taken_ns_
  uint64_t flushed_msgs_ = 0;  // of stats_.traffic().out_msgs
  // With more bytes pending, deliver() looks closer: three quarters of max_pending, consumer_pause_limit() if that is
  // less, or 0 while late_ may be needed.
  size_t unjudged_max_ = 0;
  uint32_t pings_out_ = 0;
  uint8_t protocol_ = 0;
  uint8_t refusals_ = 0;  // that are in the log
  // The defaults of nats-server for a client that never sends CONNECT.
  bool verbose_ : 1 = true, pedantic_ : 1 = true;
  bool first_pong_sent_ : 1 = false;
  // Messages that follow the client's pace are pending, so write_deadline does not apply: see has_room().
  bool paced_ : 1 = false;
};

}  // namespace pipit

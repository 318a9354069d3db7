#include "server/reactor_loop.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>

#include "pipit_config.h"
#include "protocol/limits.h"
#include "server/broker/broker.h"
#include "server/config/config.h"
#include "server/leaf/inbound_leaf_link.h"
#include "server/mqtt/mqtt.h"
#include "transport/proxy_stream.h"
#include "transport/tcp_stream.h"

namespace pipit {
namespace {

// How long what comes by sockets may stay unseen while the program's own clients keep poll() busy:
// a look costs what ten messages between them do.
constexpr int64_t kLookNs = 50'000;

}  // namespace

ReactorLoop::ReactorLoop(Broker& broker, uint16_t index, uint32_t reactors, uv_loop_t* host)
    : broker_(broker),
      loop_(host),
      reactor_(
          broker, index, reactors, [this] { wake(); }, &net::Loop::now_ns) {
  follow_settings();
  if (loop_.status() != 0) return;
  loop_.set_wake([this] { reactor_.awake(); });
  // One phase is enough: between two polls libuv runs nothing else of ours.
  loop_.set_phases([this] { turn(); }, nullptr);
}

void ReactorLoop::answer_at_once() {
  loop_.set_phases([this] { turn(); },
                   [this] {
                     if (!reactor_.asleep()) turn();
                   });
}

ReactorLoop::~ReactorLoop() { abandon(); }

void ReactorLoop::own_thread() {
  may_wait_ = true;
  net::Loop::wait_precisely();
}

void ReactorLoop::run() {
  settle();
  if (!ended_) loop_.run();
}

void ReactorLoop::poll() {
  if (ended_) return;
  const bool own_work = !reactor_.asleep();
  if (own_work && reactor_.now_ns() - looked_ns_ < kLookNs) {
    turn();
  } else {
    loop_.turn();
    looked_ns_ = reactor_.now_ns();
  }
  // This tells the kernel what the first turn wants watched.
  if (!ended_ && loop_.must_turn()) loop_.turn();
}

// On its own thread it needs no call into the kernel: a loop that must not sleep looks at us next.
void ReactorLoop::wake() {
  if (here())
    loop_.do_not_sleep(true);
  else
    loop_.wake();
}

// Asleep, the reactor has armed the loop's timer for its own deadlines.
int64_t ReactorLoop::timeout_ms() const {
  return ended_ || !reactor_.asleep() ? 0 : loop_.timeout_ms();
}

void ReactorLoop::close_clients() {
  refuses_ = true;
  reactor_.close_clients();
}

void ReactorLoop::stop(std::function<void()> ended) {
  reactor_.mailbox().post([this, ended = std::move(ended)]() mutable {
    on_ended_ = std::move(ended);
    refuses_ = stopping_ = true;
    reactor_.close_all(proto::CloseReason::server_shutdown);
  });
}

void ReactorLoop::abandon() {
  stopping_ = ended_ = true;
  thread_.leave();
  reactor_.mailbox().close();
}

bool ReactorLoop::adopt(Arrival&& arrival) {
  load_.fetch_add(1, std::memory_order_relaxed);
  if (here()) {
    adopt_here(std::move(arrival));
    return true;
  }
  return reactor_.mailbox().post(
      [this, arrival = std::move(arrival)]() mutable { adopt_here(std::move(arrival)); });
}

Result<std::shared_ptr<ClientLink>> ReactorLoop::connect(const ClientOptions& options,
                                                         std::shared_ptr<const LoginGrant> grant) {
  auto made = make_client(broker_, reactor_, options, std::move(grant));
  if (made.ok()) load_.fetch_add(1, std::memory_order_relaxed);
  return made;
}

void ReactorLoop::open(const std::shared_ptr<ClientLink>& link) {
  reactor_.enter();
  reactor_.inproc().serve(link);
}

void ReactorLoop::adopt_here(Arrival&& arrival) {
  if (refuses_) {
    ::close(arrival.fd);
    return;
  }
  const Wire wire = arrival.wire;
  if (wire == Wire::leaf) return accept_leaf(std::move(arrival));
  if (wire == Wire::mqtt) return adopt_device(std::move(arrival));
  Connection::adopt(
      reactor_, wire, [&](Connection& connection) -> std::unique_ptr<net::ByteStream> {
        const bool may_be_proxy = reactor_.settings().may_be_proxy(arrival.peer.host);
        const bool proxied = reactor_.settings().proxies.contain(arrival.peer.host);
        std::unique_ptr<net::ByteStream> plain = std::make_unique<net::TcpStream>(
            loop_, arrival.fd, std::move(arrival.peer), std::move(arrival.read_already));
        if (may_be_proxy) {
          connection.await_proxy();
          plain = std::make_unique<net::ProxyStream>(
              std::move(plain),
              [&connection](std::string_view fault) { connection.know_proxied(fault); });
        }
        std::unique_ptr<net::ByteStream> stream = secure(connection, wire, std::move(plain));
        if (wire == Wire::tcp) return stream;
        return begin_websocket(connection, std::move(stream),
                               proxied ? broker_.proxied_ws_rules : broker_.ws_rules);
      });
}

void ReactorLoop::accept_leaf(Arrival&& arrival) {
  InboundLeafLink::accept(reactor_, Wire::leaf, [&](InboundLeafLink& link) {
    TlsListeners::Wrapped wrapped = broker_.tls.wrap(
        TlsPort::leaf,
        std::make_unique<net::TcpStream>(loop_, arrival.fd, std::move(arrival.peer),
                                         std::move(arrival.read_already)),
        tls_scratch_,
        [this](std::function<void()> call) { reactor_.mailbox().post(std::move(call)); }, false,
        {[&link] { link.tls_hello(); },
         [&link](const net::TlsPeer* peer) { link.tls_open(peer); }});
    if (wrapped.tls != nullptr) link.await_tls(*wrapped.tls);
    return std::move(wrapped.stream);
  });
}

std::unique_ptr<net::ByteStream> ReactorLoop::begin_websocket(
    Connection& connection, std::unique_ptr<net::ByteStream> below,
    const net::WsHandshakeRules& rules) {
  return std::make_unique<net::WsStream>(
      std::move(below),
      net::WsStream::Settings{.rules = &rules,
                              .scratch = &ws_scratch_,
                              .max_message = &ws_max_message_,
                              .untrusted_max = connect_line_limit(reactor_.settings().options)},
      [this, &connection, &rules](const net::WsUpgrade& upgrade) {
        if (PIPIT_WEBSOCKET && upgrade.accepted && upgrade.http)
          http_api::serve(reactor_, connection, upgrade, rules, http_shared_,
                          [this, &rules](Connection& next, std::unique_ptr<net::ByteStream> line) {
                            return begin_websocket(next, std::move(line), rules);
                          });
        else if (upgrade.accepted && upgrade.mqtt)
          mqtt::take_over(reactor_, connection, connection.give_away());
        else if (upgrade.accepted && upgrade.leafnode)
          InboundLeafLink::accept(reactor_, Wire::leaf_websocket,
                                  [&](InboundLeafLink&) { return connection.give_away(); });
        else
          connection.upgraded(upgrade);
      });
}

void ReactorLoop::serve_page(std::unique_ptr<net::ByteStream> stream,
                             const net::WsHandshakeRules& rules) {
  if (refuses_) return;
  load_.fetch_add(1, std::memory_order_relaxed);
  Connection::adopt(reactor_, Wire::websocket, [&](Connection& connection) {
    connection.want_name();
    return begin_websocket(connection, std::move(stream), rules);
  });
}

std::unique_ptr<net::ByteStream> ReactorLoop::join(DialedHub& dialed) {
  // With TLS or WebSocket what was read already is no more what the socket gave.
  const bool as_read = dialed.session == nullptr && !dialed.websocket;
  std::unique_ptr<net::ByteStream> stream =
      std::make_unique<net::TcpStream>(loop_, std::exchange(dialed.fd, -1), std::move(dialed.peer),
                                       as_read ? std::move(dialed.read_already) : std::string());
  if (dialed.session != nullptr)
    stream = std::make_unique<net::TlsStream>(std::move(stream), std::move(dialed.session),
                                              std::move(dialed.sealed), tls_scratch_);
  if (dialed.websocket)
    stream = std::make_unique<net::WsClientStream>(std::move(stream), std::move(*dialed.websocket),
                                                   std::move(dialed.read_already));
  return stream;
}

// `plain`, or TLS on it.
std::unique_ptr<net::ByteStream> ReactorLoop::secure(Connection& connection, Wire wire,
                                                     std::unique_ptr<net::ByteStream> plain) {
  const bool client = wire == Wire::tcp;
  const proto::Info& info = reactor_.settings().tcp_info;
  const bool may_stay_plain = client && info.tls_available && !info.tls_required;
  TlsListeners::Wrapped wrapped =
      wrap(client ? TlsPort::client : TlsPort::websocket, std::move(plain), may_stay_plain,
           {[&connection] { connection.tls_hello(); },
            [&connection](const net::TlsPeer* peer) { connection.tls_open(peer); }});
  if (client && wrapped.tls != nullptr) connection.await_tls(*wrapped.tls);
  return std::move(wrapped.stream);
}

TlsListeners::Wrapped ReactorLoop::wrap(TlsPort port, std::unique_ptr<net::ByteStream> plain,
                                        bool may_stay_plain, net::TlsStream::Events events) {
  return broker_.tls.wrap(
      port, std::move(plain), tls_scratch_,
      [this](std::function<void()> call) { reactor_.mailbox().post(std::move(call)); },
      may_stay_plain, std::move(events));
}

void ReactorLoop::adopt_device(Arrival&& arrival) {
  const bool may_be_proxy = reactor_.settings().may_be_proxy(arrival.peer.host);
  mqtt::adopt(
      reactor_, arrival.wire, may_be_proxy,
      [&](net::TlsStream::Events events, std::function<void(std::string_view fault)> proxied) {
        std::unique_ptr<net::ByteStream> plain = std::make_unique<net::TcpStream>(
            loop_, arrival.fd, std::move(arrival.peer), std::move(arrival.read_already));
        if (may_be_proxy)
          plain = std::make_unique<net::ProxyStream>(std::move(plain), std::move(proxied));
        return wrap(TlsPort::mqtt, std::move(plain), reactor_.settings().options.allow_non_tls,
                    std::move(events))
            .stream;
      });
}

// A compressed message is cut at what max_payload says now, as any other is.
void ReactorLoop::follow_settings() {
  const int64_t max = reactor_.settings().options.max_payload;
  ws_max_message_ = static_cast<size_t>(max < 0 ? proto::kMaxSize : max);
}

// The last thing before poll.
void ReactorLoop::turn() {
  if (ended_) return;
  reactor_.turn();
  follow_settings();
  ws_scratch_.forget_shared();
  load_.store(static_cast<int64_t>(reactor_.client_count()), std::memory_order_relaxed);
  // Clients that began while all were closed, as JetStream of one more account does after a reload.
  if (stopping_ && reactor_.client_count() == 0 && reactor_.connection_count() != 0)
    reactor_.close_all(proto::CloseReason::server_shutdown);
  if (stopping_ && reactor_.connection_count() == 0) {
    ended_ = true;
    if (PIPIT_WEBSOCKET) http_api::close_rest(http_shared_);
    thread_.leave();
    reactor_.mailbox().close();
    if (on_ended_) std::exchange(on_ended_, nullptr)();
    return;
  }
  // Awake for others all the while: what they send waits as it would during a turn.
  if (may_wait_ && !stopping_)
    if (const int64_t wait_ns = reactor_.gatherer().end_turn(reactor_.now_ns()); wait_ns > 0)
        [[unlikely]]
      net::Loop::wait(wait_ns);
  const bool sleep = reactor_.prepare_sleep();
  loop_.do_not_sleep(!sleep);
  if (!sleep) return;
  const int64_t deadline = reactor_.next_deadline_ns();
  if (deadline == net::TimerHeap::kNever) {
    loop_.arm_timer(-1);
  } else {
    // Not from the turn's begin: what is due at once would sleep for as long as the turn took, a whole
    // millisecond at least.
    const int64_t left = std::max<int64_t>(deadline - net::Loop::now_ns(), 0);
    loop_.arm_timer((left + kNsPerMs - 1) / kNsPerMs);
  }
}

}  // namespace pipit

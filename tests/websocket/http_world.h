// HttpWorld: one reactor with `http_api`, whose clients are pipes in memory, and whose time passes when it is told to.
#pragma once
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/ingress/ingress.h"
#include "server/nats/connection.h"
#include "server/parts/http/http_api.h"
#include "transport/memory_stream.h"
#include "transport/websocket/ws_stream.h"

namespace pipit::test {

// The client's end of a connection, and the kernel between it and the server.
class HttpLine {
 public:
  static constexpr size_t kKernelBytes = 32 * 1024;

  explicit HttpLine(std::string host) : pipe({std::move(host), 1}) {}

  // From now on the client gets only what it asks for by take().
  void stop_reading() {
    taken_ = pipe.written().size();
    pipe.allow(kKernelBytes);
  }
  void take(size_t bytes) {
    taken_ += std::min(bytes, unsent());
    pipe.allow(kKernelBytes - unsent());
  }
  size_t unsent() { return pipe.written().size() - std::min(taken_, pipe.written().size()); }
  bool has(std::string_view text) { return pipe.written().find(text) != std::string::npos; }

  net::MemoryStream pipe;

 private:
  size_t taken_ = SIZE_MAX;
};

class HttpWorld {
 public:
  explicit HttpWorld(Options options)
      : broker(with_api(std::move(options))), reactor(broker, 0, 1, [] {}, &clock, Random(1)) {
    reactor.mailbox().connect({&reactor.mailbox()});
    broker.reactors = {&reactor};
    broker.build_infos(4222, 0);
    ingress.serve(Protocol::nats, &Connection::accept);
    ingress.serve(Protocol::http, [this](Reactor& home, Accepted accepted) -> RemoteEndpoint& {
      return http_api::accept(home, std::move(accepted), ingress, shared_);
    });
    pass(0);
  }
  ~HttpWorld() {
    reactor.close_all(proto::CloseReason::server_shutdown);
    pass(kNsPerSecond);
    http_api::close_rest(shared_);
  }
  HttpWorld(const HttpWorld&) = delete;

  // A new connection from `host`, which has sent `text`.
  std::shared_ptr<HttpLine> connect(std::string_view text, std::string host = "127.0.0.1") {
    auto line = std::make_shared<HttpLine>(std::move(host));
    ingress.accept(reactor, std::make_unique<ServerEnd>(line), kNatsWebsocket);
    send(*line, text);
    return line;
  }
  void send(HttpLine& line, std::string_view text) {
    line.pipe.feed(text);
    pass(0);
  }
  // And does all that is due then.
  void pass(int64_t time_ns) {
    now_ns += time_ns;
    for (int turn = 0; turn < kTurns; ++turn) reactor.turn();
  }

  Broker broker;
  Logins logins{broker};
  Ingress ingress;
  Reactor reactor;

 private:
  static constexpr int kTurns = 6;  // more than a request takes

  class ServerEnd final : public net::ByteStream {
   public:
    explicit ServerEnd(std::shared_ptr<HttpLine> line) : line_(std::move(line)) {}
    ~ServerEnd() override { line_->pipe.close(0, ""); }
    size_t write(std::span<const iovec> parts) override { return line_->pipe.write(parts); }
    size_t unsent_bytes() const override { return line_->unsent(); }
    void pause_reading() override { line_->pipe.pause_reading(); }
    void resume_reading() override { line_->pipe.resume_reading(); }
    void start(net::StreamHandler* handler) override { line_->pipe.start(handler); }
    void close(uint16_t code, std::string_view why) override { line_->pipe.close(code, why); }
    const net::PeerAddress& peer() const override { return line_->pipe.peer(); }

   private:
    std::shared_ptr<HttpLine> line_;
  };

  static Options with_api(Options options) {
    options.websocket.http_api = true;
    return options;
  }
  static int64_t clock() { return now_ns; }

  static inline int64_t now_ns = kNsPerSecond;
  const http_api::Shared shared_ = http_api::make_shared_state({});
};

}  // namespace pipit::test

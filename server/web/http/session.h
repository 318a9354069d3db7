// Session: translates between one HTTP connection and the NATS protocol.
//
// To its Connection it is a stream on which a client of NATS speaks. So a request by HTTP takes the way of any other
// client: logins, permissions, limits and traces are those of a WebSocket, and nothing of them stands here.
//
//   POST /pub   CONNECT, PING | PUB, PING                    the PONG: 204
//   POST /req   CONNECT, PING | SUB, UNSUB 1, PUB, PING      the message: 200
//   GET  /sub   CONNECT, PING | SUB, PING                    the PONG: 200, then each message is an event
//
// With `stream=`, the subscription is one of history (server/web/history/history.h). If this account has no such stream, events
// are the answers to requests of a StreamFeed, and the messages only announce them.
//
// An -ERR before the PONG is the answer. Several requests may follow each other on one connection, which a proxy may
// share among users: where the credentials differ from those before, another CONNECT comes first. A request for
// a WebSocket ends the session, and a new Connection gets the stream.
//
// The Connection owns the session, as any stream. write() never calls back, so what is to be said to the Connection
// after it waits for work_timer_.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/server_text.h"
#include "server/broker/endpoint.h"
#include "server/buffers/memory/ledger.h"
#include "server/web/http/http_api.h"
#include "server/web/http/login_tokens.h"
#include "server/web/http/request.h"
#include "server/web/http/stream_feed.h"
#include "server/web/http/stream_polls.h"
#include "transport/byte_stream.h"
#include "transport/http/body.h"
#include "transport/http/head.h"
#include "transport/ws_handshake.h"

namespace pipit::http_api {

class Session final : public net::ByteStream,
                      private net::StreamHandler,
                      private StreamPolls::Reader {
 public:
  // Takes the stream and the request of `accepted`.
  Session(Reactor& reactor, Ingress& ingress, Shared shared, Accepted& accepted);
  ~Session() override;
  // `client` has this session as its stream, and has written INFO.
  void begin(RemoteEndpoint& client) {
    client_ = &client;
    plan_work();
  }

  // ByteStream, for the Connection
  size_t write(std::span<const iovec> parts) override;
  size_t held_bytes() const override { return out_.size(); }
  size_t buffer_bytes() const override;
  size_t unsent_bytes() const override { return below_ == nullptr ? 0 : below_->unsent_bytes(); }
  void keep_unsent_below(size_t bytes) override {
    if (below_ != nullptr) below_->keep_unsent_below(bytes);
  }
  void pause_reading() override { paused_ = true; }
  void resume_reading() override;
  void trust() override { below_->trust(); }
  void start(net::StreamHandler* handler) override;
  void close(uint16_t code, std::string_view why) override;
  const net::PeerAddress& peer() const override { return peer_; }

 private:
  static constexpr int64_t kHeadNs = 10 * kNsPerSecond;
  static constexpr int64_t kIdleNs = 75 * kNsPerSecond;  // as nginx keeps connections

  enum class Step : uint8_t {
    head,       // of the next request
    login,      // the PONG after CONNECT
    ready,      // logged in
    paced,      // until the limits of its rate allow the request
    body,       // passes to the Connection
    collect,    // of a body in chunks or gzip, until its length is known
    answer,     // the server's
    events,     // until the client goes
    file,       // until its last piece is sent
    skip_body,  // of a request that was refused
    upgrade,    // to a WebSocket, when out_ is sent
    over,       // the connection ends when out_ is sent
  };

  // StreamHandler, for the HTTP connection
  std::span<std::byte> on_alloc() override;
  void on_read(size_t n) override;
  void on_writable() override;
  void on_end(int sys_errno, uint16_t code, std::string_view why) override;

  void plan_work();
  void on_work_timer();
  void on_deadline();
  void set_deadline(int64_t delay_ns);

  // From HTTP to the Connection.
  void take_input(size_t n);  // the bytes that were read into in_
  void read_head();
  // Fills in what is known of the request. A status other than 0: it is refused.
  Refusal judge(const net::HttpHead& head);
  void release_token();
  void upgrade();
  void wait_for_turn();
  void carry_out();
  void tell(std::string_view text);  // the Connection
  // With a PING behind it. The PONG says that all before it has been answered.
  void tell_and_ask(std::string text);
  void tell_rest();
  void watch_input();

  // session_body.cc
  int64_t max_payload() const;
  bool is_too_large(uint64_t body_size) const;
  std::string size_fault() const;
  void begin_publish(uint64_t body_size);
  void take_body();
  void pass_body();
  void judge_collected();
  void judge_pace();
  void after_body();

  // From the Connection to HTTP.
  void on_event(proto::ServerText::Event event);
  void on_message();
  void on_pong();
  void answer(std::string_view text);
  void refuse(int status, std::string_view text);
  // The Connection has ended before it saw the request at the beginning of in_, as at a limit of connections.
  void answer_unjudged(std::string_view reason);
  // False: the HTTP connection did not take all of out_.
  bool send();
  // Returns how many bytes it took.
  size_t write_below(std::string_view bytes);
  void end(int sys_errno = 0);

  // session_files.cc
  struct Download;
  // True if the request is none of the API.
  bool is_public(const net::HttpHead& head) const;
  void serve_public(const net::HttpHead& head);
  // Has the next piece of the file read, if a file is being sent and out_ is empty.
  void read_piece();
  void on_piece(std::optional<std::string> piece);
  void check_download();
  void drop_download();

  // session_events.cc
  void subscribe();
  void begin_events();
  // Ends them with a comment that says why.
  void end_events(std::string_view why);
  // As write(), of bytes that begin with an operation: most event streams send the same at the same time.
  void write_run(std::span<const iovec> run);
  void keep_awake();
  // Presence has to notice sooner that a client is gone.
  int checks_per_awake() const {
    return up_ != nullptr && client_->served().has_presence() ? 2 : 1;
  }
  // Answers a request for an event stream with error_.
  void refuse_events();

  // session_remote.cc
  void read_remote_stream();
  void on_stored(bool announced);
  void ask_stream();
  void on_retry();
  void leave_polls();
  // StreamPolls::Reader
  bool poll() override;
  void wake() override;

  // A request waits for its answer.
  bool waits() const {
    return step_ == Step::login || step_ == Step::ready || step_ == Step::paced ||
           step_ == Step::body || step_ == Step::collect || step_ == Step::answer;
  }

  Reactor& reactor_;
  Ingress& ingress_;
  RemoteEndpoint* client_ = nullptr;
  const net::WsHandshakeRules& rules_;
  const Shared shared_;
  std::unique_ptr<net::ByteStream> below_;  // null: a WebSocket or the LingeringClose have it
  const net::PeerAddress peer_;
  net::StreamHandler* up_ = nullptr;  // the Connection; null: it has closed the stream
  MemberTimer<Session> work_timer_, deadline_, retry_timer_;
  std::unique_ptr<StreamFeed> feed_;  // of an event stream that reads a stream elsewhere
  std::optional<StreamPolls::Seat> seat_;
  std::shared_ptr<Download> download_;  // during Step::file
  proto::ServerText from_server_;
  std::string in_;     // bytes read from the HTTP connection, and not processed
  std::string out_;    // for the HTTP client
  std::string told_;   // for the Connection, while it is paused
  std::string later_;  // for the Connection, from the next call of on_work_timer() on
  std::string cors_;   // headers for each answer to this request
  std::string error_;  // the server's first, to this request
  MemoryCharge own_memory_;
  Request request_;
  PresentedCredentials shown_;                 // for the token that this request asks for
  std::optional<std::string> forwarded_ = "";  // X-Forwarded-For of the client that was let in last
  std::array<uint8_t, 32> login_{};  // digest of the credentials by which the client has logged in
  net::BodyDecoder body_;
  std::string collected_;   // of body_
  uint64_t body_read_ = 0;  // bytes of it since body_begun_ns_
  int64_t body_begun_ns_ = 0;
  uint64_t requests_ = 0;
  std::string id_;  // what the ids of the subscriptions of this request begin with
  uint32_t pongs_due_ = 0;
  size_t unsent_ = 0;  // in the kernel at the last look of keep_awake(), and written since
  size_t filled_ = 0;  // bytes of in_ before the room for the next read
  uint8_t stuck_ = 0;  // looks since the client has taken anything
  Step step_ = Step::head;
  bool logged_in_ = false;
  bool uses_token_ = false;    // that of request_
  bool paused_ = false;        // by the Connection
  bool below_paused_ = false;  // by us
  bool below_ended_ = false;   // it brings no more
  bool tells_ = false;         // tell_rest() runs
  bool reads_body_ = false;    // on_alloc() gave room of the Connection
  bool keeps_alive_ = false;
  bool expects_continue_ = false;
  bool head_only_ = false;   // the method is HEAD
  bool starved_ = false;     // the Connection waits for on_writable()
  bool began_head_ = false;  // a part of the next request has come
  bool quiet_ = false;       // no event was sent since the last look
};

}  // namespace pipit::http_api

#include "server/http_api/session.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <span>
#include <utility>

#include "protocol/errors.h"
#include "protocol/limits.h"
#include "protocol/sha256.h"
#include "server/broker/reactor.h"
#include "server/connection/connection.h"
#include "server/crypto/identity.h"
#include "server/http_api/answer.h"
#include "server/http_api/event_texts.h"
#include "server/http_api/late_senders.h"

namespace pipit::http_api {

using Kind = Request::Kind;

namespace {

constexpr size_t kReadSize = 16 * 1024;
constexpr size_t kMaxAhead =
    net::kMaxHttpHead;  // bytes that are read before the request before them is answered
constexpr size_t kMaxSkipped =
    64 * 1024;  // of a body that nobody wants; beyond it the connection is closed
constexpr size_t kBatch = 64 * 1024;            // of events, for one call into the kernel
constexpr int64_t kIdleNs = 75 * kNsPerSecond;  // as nginx keeps connections
constexpr int64_t kHeadNs = 10 * kNsPerSecond;
constexpr int64_t kSlowestBody = 8 * 1024;  // bytes in a second, after kHeadNs
constexpr int64_t kAwakeNs = 15 * kNsPerSecond;
constexpr uint8_t kStuckMax = 4;

// Without a rule of the configuration, pages of other sites are refused: their request would carry the cookies and the
// network of the visitor. A proxy may have ended TLS.
std::optional<std::string> fault_of_page(const net::HttpHead& head,
                                         const net::WsHandshakeRules& rules) {
  if (rules.same_origin || !rules.allowed_origins.empty()) return net::origin_fault(head, rules);
  if (!head.field("Origin")) return std::nullopt;
  net::WsHandshakeRules own_pages;
  own_pages.same_origin = own_pages.proxied = true;
  own_pages.tls = rules.tls;
  return net::origin_fault(head, own_pages);
}

std::array<uint8_t, 32> digest_of(const Shown& shown) {
  proto::Sha256 digest;
  digest.add(shown.connect);
  for (const auto& [name, value] : shown.headers) {
    digest.add("\n");
    digest.add(value);
  }
  return digest.finish();
}

}  // namespace

void serve(Reactor& reactor, Connection& connection, const net::WsUpgrade& request,
           const net::WsHandshakeRules& rules, const Shared& shared) {
  Session* session = nullptr;
  connection.translate([&](std::unique_ptr<net::ByteStream> below) {
    auto made = std::make_unique<Session>(reactor, connection, rules, shared, std::move(below),
                                          request.request);
    session = made.get();
    return made;
  });
  connection.upgraded(request);
  session->begin();
}

Shared make_shared_state(const Shared& other) {
  return {other.tokens != nullptr ? other.tokens : std::make_shared<LoginTokens>(),
          std::make_shared<EventTexts>(), std::make_shared<LateSenders>()};
}

void close_rest(const Shared& shared) {
  if (shared.late_senders != nullptr) shared.late_senders->close_all();
}

Session::Session(Reactor& reactor, Connection& client, const net::WsHandshakeRules& rules,
                 Shared shared, std::unique_ptr<net::ByteStream> below, std::string read)
    : reactor_(reactor),
      client_(client),
      rules_(rules),
      shared_(std::move(shared)),
      below_(std::move(below)),
      peer_(below_->peer()),
      work_timer_(*this, &Session::on_work_timer),
      deadline_(*this, &Session::on_deadline),
      retry_timer_(*this, &Session::on_retry),
      in_(std::move(read)) {}

Session::~Session() {
  reactor_.timers().cancel(work_timer_);
  reactor_.timers().cancel(deadline_);
  reactor_.timers().cancel(retry_timer_);
}

void Session::start(net::StreamHandler* handler) {
  up_ = handler;
  below_->start(this);
}

void Session::plan_work() {
  if (up_ != nullptr && !work_timer_.armed()) reactor_.timers().arm(work_timer_, reactor_.now_ns());
}

void Session::set_deadline(int64_t delay_ns) {
  if (up_ != nullptr) reactor_.timers().arm(deadline_, reactor_.after(delay_ns));
}

void Session::on_work_timer() {
  if (!later_.empty() && step_ != Step::body) tell(std::exchange(later_, {}));
  if (step_ == Step::ready) carry_out();
  if (step_ == Step::skip_body) take_body();
  if (step_ == Step::head) read_head();
  if (step_ == Step::over && out_.empty()) return end();
  watch_input();
}

void Session::on_deadline() {
  switch (step_) {
    case Step::head:
      if (in_.empty()) return end();
      keeps_alive_ = false;
      return refuse(408, "the request is not complete in time");
    case Step::body:
    case Step::collect:
      return judge_pace();
    case Step::answer:
      later_ += "UNSUB " + id_ + "\r\n";
      plan_work();
      return refuse(504, "no reply in time");
    case Step::events:
      return keep_awake();
    case Step::login:
    case Step::ready:
      return;  // the Connection sees to an end
    case Step::skip_body:
    case Step::over:
      return end();
  }
}

// Proxies close a connection without traffic after 30 s or a minute, so an empty comment is sent before. A client whose
// machine is gone acknowledges none of these, and its connection is closed.
void Session::keep_awake() {
  const size_t unsent = below_->unsent_bytes();
  stuck_ = unsent > 0 && unsent >= unsent_ ? static_cast<uint8_t>(stuck_ + 1) : uint8_t{0};
  unsent_ = unsent;
  if (stuck_ > kStuckMax) return end(ETIMEDOUT);
  if (std::exchange(quiet_, true) && out_.empty()) {
    out_ += ":\n\n";
    send();
  }
  if (feed_ != nullptr) {
    feed_->ask_now();
    ask_stream();
  }
  set_deadline(kAwakeNs);
}

// Of a client that sends a body. It may pause because the Connection takes no more for now.
void Session::judge_pace() {
  if (paused_ || !told_.empty()) {
    body_begun_ns_ = reactor_.now_ns();
    return set_deadline(kHeadNs);
  }
  const int64_t allowed_ns =
      kHeadNs + static_cast<int64_t>(body_read_) * (kNsPerSecond / kSlowestBody);
  const int64_t left_ns = body_begun_ns_ + allowed_ns - reactor_.now_ns();
  if (left_ns > 0) return set_deadline(left_ns);
  keeps_alive_ = false;
  refuse(408, "the body does not come in time");
}

void Session::end(int sys_errno) {
  if (up_ != nullptr) up_->on_end(sys_errno, 0, "");
}

std::span<std::byte> Session::on_alloc() {
  reactor_.awake();
  reads_body_ = step_ == Step::body && in_.empty() && told_.empty() && !paused_;
  if (reads_body_) {
    const std::span<std::byte> room = up_->on_alloc();
    return room.first(static_cast<size_t>(std::min<uint64_t>(room.size(), body_.left())));
  }
  filled_ = in_.size();
  in_.resize(filled_ + kReadSize);
  return {reinterpret_cast<std::byte*>(in_.data()) + filled_, kReadSize};
}

void Session::on_read(size_t n) {
  if (std::exchange(reads_body_, false)) {
    body_.skip(n);
    body_read_ += n;
    up_->on_read(n);
    if (body_.complete() && step_ == Step::body) after_body();
    return watch_input();
  }
  in_.resize(filled_ + n);
  // Without another line end the head is not complete either.
  if (step_ == Step::head && began_head_ && in_.size() < net::kMaxHttpHead &&
      std::string_view(in_).find('\n', filled_) == std::string_view::npos)
    return;
  if (step_ == Step::events || step_ == Step::over) {
    std::string_view rest = in_;
    body_.take(rest, nullptr);
    in_ = std::string();
  }
  take_body();
  if (step_ == Step::head) read_head();
  if (in_.empty()) in_ = std::string();
  watch_input();
}

// The bytes of the next request stay in the kernel if there are many, and those of a body while the Connection is
// paused.
void Session::watch_input() {
  if (up_ == nullptr) return;
  const bool reads = step_ == Step::body ? told_.empty() && !paused_ : in_.size() < kMaxAhead;
  if (reads != below_paused_) return;
  below_paused_ = !reads;
  if (reads)
    below_->resume_reading();
  else
    below_->pause_reading();
}

void Session::on_end(int sys_errno, uint16_t code, std::string_view why) {
  below_ended_ = true;
  if (up_ == nullptr) return;
  // It may have ended only its own side, and wait for the answer.
  if (sys_errno == 0 && waits() && step_ != Step::body && step_ != Step::collect &&
      request_.kind != Kind::subscribe) {
    keeps_alive_ = false;
    return;
  }
  up_->on_end(sys_errno, code, why);
}

void Session::read_head() {
  while (step_ == Step::head && up_ != nullptr && !in_.empty()) {
    net::HttpHead head;
    size_t size = 0;
    const net::HttpParse parsed = net::parse_http_head(in_, head, size, net::HttpBody::allowed);
    if (parsed == net::HttpParse::need_more) {
      if (!std::exchange(began_head_, true)) set_deadline(kHeadNs);
      return;
    }
    began_head_ = false;
    if (parsed != net::HttpParse::done) {
      keeps_alive_ = false;
      in_.clear();
      return parsed == net::HttpParse::bad ? refuse(400, "malformed HTTP request")
                                           : refuse(431, "the head of the request is too large");
    }
    const Refusal refusal = judge(head);
    const bool asks_first = head.method == "OPTIONS" && refusal.status == 0;
    const std::string preflight = asks_first ? preflight_answer(head) : std::string();
    in_.erase(0, size);
    reactor_.timers().cancel(deadline_);
    if (asks_first) {
      answer(preflight);
    } else if (refusal.status != 0) {
      if (!refusal.allow.empty()) cors_.append("Allow: ").append(refusal.allow).append("\r\n");
      refuse(refusal.status, refusal.text);
    } else if (connect_.empty()) {
      carry_out();
    } else {
      step_ = Step::login;
      tell_and_ask(std::exchange(connect_, {}));
    }
  }
}

Refusal Session::judge(const net::HttpHead& head) {
  request_ = Request();
  error_.clear();
  cors_.clear();
  connect_.clear();
  body_ = RequestBody(head);
  keeps_alive_ =
      head.version == "HTTP/1.1" && !head.has_token("Connection", "close") && head.method != "HEAD";
  expects_continue_ = head.has_token("Expect", "100-continue");
  if (!body_.fault().empty()) {
    keeps_alive_ = false;
    return {400, std::string(body_.fault())};
  }
  if (const std::optional<std::string> fault = fault_of_page(head, rules_))
    return {403, "origin not allowed: " + *fault};
  cors_ = cors_headers(head);
  if (head.method == "OPTIONS") return {};
  if (Refusal refusal = read_request(head, request_); refusal.status != 0) return refusal;
  if (is_too_large(body_.left())) return {413, size_fault()};
  net::WsUpgrade client = net::http_request(head, rules_);
  if (!client.accepted) return {431, client.reason};
  if (client.forwarded_chain != forwarded_) {
    if (client_.change_client(client)) logged_in_ = false;
    forwarded_.reset();
    if (client_.crowded()) return {429, std::string(proto::err::kMaxAddressConnections)};
    forwarded_ = client.forwarded_chain;
  }
  Shown shown{connect_line(head), std::move(client.headers)};
  if (!request_.token.empty()) {
    std::optional<Shown> found = shared_.tokens->use(request_.token, reactor_.now_ns());
    if (!found) {
      request_.token.clear();
      return {401, "the token is not valid any more: POST /token returns a new one"};
    }
    shown = std::move(*found);
  }
  if (request_.kind == Kind::token) shown_ = shown;
  const std::array<uint8_t, 32> login = digest_of(shown);
  if (logged_in_ && login == login_) return {};
  login_ = login;
  logged_in_ = false;
  connect_ = shown.connect;
  client_.expect_login(std::move(shown.headers));
  return {};
}

int64_t Session::max_payload() const {
  const int64_t max = reactor_.settings().options.max_payload;
  return max < 0 ? proto::kMaxSize : max;
}

bool Session::is_too_large(uint64_t body_size) const {
  return body_size + request_.headers.size() > static_cast<uint64_t>(max_payload());
}

std::string Session::size_fault() const {
  return "the message is larger than max_payload, " + std::to_string(max_payload()) + " bytes";
}

void Session::carry_out() {
  if (request_.kind == Kind::token) {
    const std::string token = shared_.tokens->issue(std::exchange(shown_, {}), reactor_.now_ns());
    if (token.empty()) return refuse(503, "too many tokens are valid: try again later");
    return answer(token_answer(token, LoginTokens::kLifeNs / kNsPerSecond, cors_, !keeps_alive_));
  }
  id_ = std::to_string(++requests_) + ".";
  if (request_.kind == Kind::subscribe) {
    if (request_.slow_consumer) client_.choose_slow_rule(*request_.slow_consumer);
    std::string lines;
    size_t subscriptions = 0;
    for (const std::string& subject : request_.subjects) {
      lines.append("SUB ").append(subject).append(" ");
      if (!request_.queue.empty()) lines.append(request_.queue).append(" ");
      lines.append(id_).append(std::to_string(subscriptions++)).append("\r\n");
    }
    if (!request_.stream.empty()) {
      feed_ = std::make_unique<StreamFeed>(request_.stream, request_.subjects[0], request_.last_id);
      request_.inbox += make_unique_id();
      lines.append("SUB ").append(request_.inbox).append(" ").append(id_).append("stream\r\n");
    }
    step_ = Step::answer;
    return tell_and_ask(std::move(lines));
  }
  body_read_ = 0;
  body_begun_ns_ = reactor_.now_ns();
  set_deadline(kHeadNs);
  if (body_.chunked())
    step_ = Step::collect;
  else
    begin_publish(body_.left());
  if (up_ == nullptr) return;
  if (expects_continue_ && in_.empty() && !body_.complete() && step_ != Step::over) {
    out_ += "HTTP/1.1 100 Continue\r\n\r\n";
    send();
  }
  take_body();
}

// The payload has to follow.
void Session::begin_publish(uint64_t body_size) {
  std::string lines, reply;
  if (request_.kind == Kind::request) {
    reply = request_.inbox + make_unique_id();
    lines = "SUB " + reply + " " + id_ + "\r\nUNSUB " + id_ + " 1\r\n";
    reply += ' ';
  }
  const std::string& headers = request_.headers;
  lines.append(headers.empty() ? "PUB " : "HPUB ")
      .append(request_.subjects[0])
      .append(" ")
      .append(reply);
  if (!headers.empty()) lines.append(std::to_string(headers.size())).append(" ");
  lines.append(std::to_string(headers.size() + body_size)).append("\r\n").append(headers);
  step_ = Step::body;
  tell(lines);
}

// As far as it is in in_.
void Session::take_body() {
  if (step_ == Step::body) return pass_body();
  if (step_ != Step::collect && step_ != Step::skip_body) return;
  std::string_view rest = in_;
  body_.take(rest, step_ == Step::collect ? &collected_ : nullptr);
  const size_t taken = in_.size() - rest.size();
  body_read_ += taken;
  in_.erase(0, taken);
  if (step_ == Step::collect) return judge_collected();
  if (!body_.fault().empty()) return end();
  if (!body_.complete()) return;
  step_ = Step::head;
  set_deadline(kIdleNs);
}

void Session::pass_body() {
  const size_t size = static_cast<size_t>(std::min<uint64_t>(in_.size(), body_.left()));
  if (size > 0) body_.skip(size);
  body_read_ += size;
  const std::string read = std::exchange(in_, {});
  in_ = read.substr(size);
  tell(std::string_view(read).substr(0, size));
  if (body_.complete() && step_ == Step::body) after_body();
}

void Session::judge_collected() {
  if (!body_.fault().empty() || is_too_large(collected_.size())) {
    collected_ = std::string();
    keeps_alive_ = false;
    return body_.fault().empty() ? refuse(413, size_fault()) : refuse(400, body_.fault());
  }
  if (!body_.complete()) return;
  begin_publish(collected_.size());
  tell(std::exchange(collected_, {}));
  if (step_ == Step::body) after_body();
}

void Session::after_body() {
  step_ = Step::answer;
  if (request_.kind == Kind::request)
    set_deadline(request_.timeout_ns);
  else
    reactor_.timers().cancel(deadline_);
  tell_and_ask("\r\n");
  if (!later_.empty()) plan_work();
}

void Session::tell_and_ask(std::string text) {
  ++pongs_due_;
  tell(text += "PING\r\n");
}

void Session::tell(std::string_view text) {
  told_.append(text);
  tell_rest();
}

void Session::tell_rest() {
  if (tells_) return;
  tells_ = true;
  size_t done = 0;
  while (up_ != nullptr && !paused_ && done < told_.size()) {
    const std::span<std::byte> room = up_->on_alloc();
    const size_t size = std::min(room.size(), told_.size() - done);
    std::memcpy(room.data(), told_.data() + done, size);
    done += size;
    up_->on_read(size);
  }
  told_.erase(0, done);
  if (told_.empty()) told_ = std::string();
  tells_ = false;
}

void Session::resume_reading() {
  paused_ = false;
  tell_rest();
  watch_input();
}

size_t Session::write(std::span<const iovec> parts) {
  size_t taken = 0;
  if (!out_.empty() && !send()) {
    starved_ = true;
    return 0;
  }
  if (step_ == Step::events) shared_.texts->lend(out_);
  for (const iovec& part : parts) {
    std::string_view bytes(static_cast<const char*>(part.iov_base), part.iov_len);
    while (!bytes.empty()) {
      on_event(from_server_.next(bytes));
      if (out_.size() < kBatch || send()) continue;
      starved_ = true;
      return taken + part.iov_len - bytes.size();
    }
    taken += part.iov_len;
  }
  if (send()) ask_stream();
  return taken;
}

bool Session::send() {
  if (!out_.empty()) {
    const iovec part{out_.data(), out_.size()};
    out_.erase(0, below_->write({&part, 1}));
  }
  if (!out_.empty()) return false;
  shared_.texts->take_back(out_);
  return true;
}

void Session::on_writable() {
  if (!send() || up_ == nullptr) return;
  if (step_ == Step::over) plan_work();
  ask_stream();
  if (std::exchange(starved_, false)) up_->on_writable();
}

void Session::on_event(proto::ServerText::Event event) {
  using Event = proto::ServerText::Event;
  if (event == Event::message) return on_message();
  if (event == Event::pong) return on_pong();
  if (event == Event::ping) {
    later_ += "PONG\r\n";
    plan_work();
  } else if (event == Event::error) {
    if (error_.empty()) error_ = from_server_.error();
    if (step_ != Step::events) return;
    // The browser connects again, and gets the error as an answer if it lasts.
    out_.append(": ").append(from_server_.error()).append("\n\n");
    step_ = Step::over;
    plan_work();
  }
}

void Session::on_message() {
  if (!from_server_.sid().starts_with(id_)) return;  // a late reply to an earlier request
  if (feed_ != nullptr) return on_stored(!from_server_.sid().ends_with("stream"));
  if (step_ == Step::answer && request_.kind == Kind::subscribe) begin_events();
  if (step_ == Step::events) {
    shared_.texts->append(out_, from_server_);
    quiet_ = false;
  } else if (step_ == Step::answer && request_.kind == Kind::request) {
    answer(reply_answer(from_server_, cors_, !keeps_alive_));
  }
}

void Session::on_pong() {
  // An earlier request may have had its answer before its PONG.
  if (pongs_due_ == 0 || --pongs_due_ > 0) return;
  if (step_ == Step::login) {
    logged_in_ = true;
    step_ = Step::ready;
    return plan_work();
  }
  if (step_ != Step::answer) return;
  if (!error_.empty()) {
    if (request_.kind == Kind::request) later_ += "UNSUB " + id_ + "\r\n";
    refuse(status_of_error(error_), error_);
  } else if (request_.kind == Kind::publish) {
    answer(text_answer(204, "", cors_, !keeps_alive_));
  } else if (feed_ != nullptr) {
    set_deadline(kHeadNs);
    ask_stream();
  } else if (request_.kind == Kind::subscribe) {
    begin_events();
  }
}

// A message for a reader of a stream: a part of an answer, or `announced` by its publisher.
void Session::on_stored(bool announced) {
  if (announced) return feed_->announce(from_server_.body());
  if (step_ != Step::answer && step_ != Step::events) return;
  std::string events;
  const std::string fault = feed_->take(from_server_, events);
  if (!fault.empty() && step_ == Step::answer) {
    return refuse(404, "stream " + request_.stream + ": " + fault);
  }
  if (step_ == Step::answer) begin_events();
  out_ += events;
  if (!events.empty()) quiet_ = false;
  if (fault.empty()) return;
  // The browser tries again later.
  out_.append(": ").append(fault).append("\n\n");
  step_ = Step::over;
  plan_work();
}

// The next messages are asked for when the client has taken the last ones.
void Session::ask_stream() {
  if (feed_ == nullptr || up_ == nullptr || !out_.empty() || !error_.empty()) return;
  const std::string body = feed_->next_request();
  if (!body.empty()) {
    later_.append("PUB ").append(feed_->api()).append(" ").append(request_.inbox).append(" ");
    later_.append(std::to_string(body.size())).append("\r\n").append(body).append("\r\n");
    // A right that is missing shows before the PONG.
    if (step_ == Step::answer) {
      ++pongs_due_;
      later_ += "PING\r\n";
    }
    return plan_work();
  }
  const int64_t delay = feed_->retry_delay_ns();
  if (delay > 0 && !retry_timer_.armed())
    reactor_.timers().arm(retry_timer_, reactor_.after(delay));
}

void Session::on_retry() {
  feed_->ask_again();
  ask_stream();
}

void Session::begin_events() {
  step_ = Step::events;
  out_ += events_head(cors_);
  set_deadline(kAwakeNs);
}

void Session::answer(std::string_view text) {
  out_.append(text);
  step_ = !keeps_alive_ ? Step::over : body_.complete() ? Step::head : Step::skip_body;
  set_deadline(keeps_alive_ ? kIdleNs : kHeadNs);
  plan_work();
}

void Session::refuse(int status, std::string_view text) {
  if (request_.kind == Kind::subscribe && step_ == Step::answer)
    keeps_alive_ = false;  // it may have begun in part
  // A client that has asked first sends no body now, or does: that cannot be known.
  if (body_.left() > kMaxSkipped || (!body_.complete() && (expects_continue_ || body_.chunked())))
    keeps_alive_ = false;
  answer(text_answer(status, text, cors_, !keeps_alive_));
  if (up_ != nullptr) send();
}

void Session::close(uint16_t code, std::string_view why) {
  if (up_ == nullptr) return;
  up_ = nullptr;
  reactor_.timers().cancel(work_timer_);
  reactor_.timers().cancel(deadline_);
  reactor_.timers().cancel(retry_timer_);
  if (!request_.token.empty()) shared_.tokens->release(request_.token, reactor_.now_ns());
  const std::string_view reason = error_.empty() ? why : std::string_view(error_);
  if (waits() || (step_ == Step::head && !in_.empty()))
    out_ += text_answer(status_of_error(reason), reason, cors_, true);
  send();
  std::string_view rest = in_;
  body_.take(rest, nullptr);
  if (body_.complete() || below_ended_) return below_->close(code, why);
  shared_.late_senders->keep(reactor_, std::move(below_), std::exchange(out_, {}), body_);
}

}  // namespace pipit::http_api

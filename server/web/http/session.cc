#include "server/web/http/session.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <span>
#include <utility>

#include "protocol/errors.h"
#include "protocol/sha256.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/buffers/memory/estimates.h"
#include "server/web/http/answer.h"
#include "server/web/http/event_texts.h"
#include "server/web/http/lingering_close.h"
#include "transport/free_text.h"
#include "transport/handover_stream.h"
#include "transport/http/response_writer.h"
#include "transport/platform/clock.h"

namespace pipit::http_api {

using Kind = Request::Kind;

namespace {

constexpr size_t kReadSize = 16 * 1024;
constexpr size_t kMaxAhead =
    net::kMaxHttpHead;  // bytes that are read before the request before them is answered
constexpr size_t kMaxSkipped =
    64 * 1024;  // of a body that nobody wants; beyond it the connection is closed
constexpr size_t kFileThreads =
    2;  // of each reactor, so that one slow read does not stop all downloads
constexpr size_t kBatch = 64 * 1024;  // of events, for one call into the kernel
// The credentials are given to Admission::expect_login(), because a token may be longer than max_control_line.
constexpr std::string_view kConnect =
    R"(CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true,)"
    R"("protocol":1,"lang":"http","version":"1.1"})"
    "\r\n";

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

std::array<uint8_t, 32> digest_of(const PresentedCredentials& shown) {
  proto::Sha256 digest;
  const auto add = [&digest](std::string_view text) {
    digest.add(std::to_string(text.size()) + " ");
    digest.add(text);
  };
  add(shown.credentials.user);
  add(shown.credentials.password);
  add(shown.credentials.token);
  add(std::to_string(shown.issued_ns));
  for (const auto& [name, value] : shown.headers) {
    add(name);
    add(value);
  }
  return digest.finish();
}

}  // namespace

RemoteEndpoint& accept(Reactor& reactor, Accepted accepted, Ingress& ingress,
                       const Shared& shared) {
  auto made = std::make_unique<Session>(reactor, ingress, shared, accepted);
  Session& session = *made;
  accepted.stream = std::move(made);
  RemoteEndpoint& client = ingress.open(reactor, Protocol::nats, std::move(accepted));
  session.begin(client);
  return client;
}

Shared make_shared_state(const Shared& other) {
  return {other.tokens != nullptr ? other.tokens : std::make_shared<LoginTokens>(),
          std::make_shared<EventTexts>(), std::make_shared<LingeringClose>(),
          std::make_shared<StreamPolls>(), std::make_shared<net::WorkerPool>(kFileThreads)};
}

void close_rest(const Shared& shared) {
  if (shared.lingering_close != nullptr) shared.lingering_close->close_all();
}

Session::Session(Reactor& reactor, Ingress& ingress, Shared shared, Accepted& accepted)
    : reactor_(reactor),
      ingress_(ingress),
      rules_(*accepted.rules),
      shared_(std::move(shared)),
      below_(std::move(accepted.stream)),
      peer_(below_->peer()),
      work_timer_(*this, &Session::on_work_timer),
      deadline_(*this, &Session::on_deadline),
      retry_timer_(*this, &Session::on_retry),
      in_(accepted.request->request),
      own_memory_(reactor.broker().memory, MemoryKind::connections, 0) {
  own_memory_.set(kMemoryOfHttpSession);
}

Session::~Session() {
  drop_download();
  leave_polls();
  reactor_.timers().cancel(work_timer_);
  reactor_.timers().cancel(deadline_);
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
  if (step_ == Step::ready) wait_for_turn();
  if (step_ == Step::skip_body) take_body();
  if (step_ == Step::head) read_head();
  if (up_ == nullptr) return;
  if (send()) read_piece();
  if (step_ == Step::upgrade && out_.empty() && !starved_) return upgrade();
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
    case Step::file:
      return check_download();
    case Step::paced:
      carry_out();
      return watch_input();
    case Step::login:
    case Step::ready:
      return;  // the Connection sees to an end
    case Step::skip_body:
    case Step::upgrade:
    case Step::over:
      return end();
  }
}

void Session::end(int sys_errno) {
  if (up_ != nullptr) up_->on_end(sys_errno, 0, "");
}

std::span<std::byte> Session::on_alloc() {
  reactor_.awake();
  reads_body_ = step_ == Step::body && in_.empty() && told_.empty() && !paused_;
  if (reads_body_) {
    const std::span<std::byte> room = up_->on_alloc();
    return room.first(std::min(room.size(), to_size(body_.left())));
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
  take_input(n);
  // The Connection sees nothing of an incomplete head, so it would not count it.
  if (up_ == nullptr) return;
  client_->count_buffers();
  reactor_.memory().check();
}

void Session::take_input(size_t n) {
  in_.resize(filled_ + n);
  // Without another line end the head is not complete either.
  if (step_ == Step::head && began_head_ && in_.size() < net::kMaxHttpHead &&
      std::string_view(in_).find('\n', filled_) == std::string_view::npos)
    return;
  if (step_ == Step::events || step_ == Step::over) {
    std::string_view rest = in_;
    body_.take(rest, nullptr);
    net::free_text(in_);
  }
  take_body();
  if (step_ == Step::head) read_head();
  if (in_.empty()) net::free_text(in_);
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
  if (sys_errno == 0 && (waits() || step_ == Step::file) && step_ != Step::body &&
      step_ != Step::collect && request_.kind != Kind::subscribe) {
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
    head_only_ = head.method == "HEAD";
    if (parsed != net::HttpParse::done) {
      keeps_alive_ = false;
      in_.clear();
      return parsed == net::HttpParse::bad ? refuse(400, "malformed HTTP request")
                                           : refuse(431, "the head of the request is too large");
    }
    if (head.has_token("Upgrade", "websocket")) {
      step_ = Step::upgrade;
      set_deadline(kHeadNs);
      return plan_work();
    }
    const Refusal refusal = judge(head);
    if (refusal.status == 0 && is_public(head)) {
      serve_public(head);
      in_.erase(0, size);
      return;
    }
    const bool asks_first = head.method == "OPTIONS" && refusal.status == 0;
    const std::string preflight =
        asks_first ? preflight_answer(head, !keeps_alive_) : std::string();
    in_.erase(0, size);
    reactor_.timers().cancel(deadline_);
    if (asks_first) {
      answer(preflight);
    } else if (refusal.status != 0) {
      if (!refusal.allow.empty()) cors_.append("Allow: ").append(refusal.allow).append("\r\n");
      refuse(refusal.status, refusal.text);
    } else if (logged_in_) {
      wait_for_turn();
    } else {
      step_ = Step::login;
      tell_and_ask(std::string(kConnect));
    }
  }
}

// The WebSocket reads its request again. It has a Connection of its own, so nothing of an earlier login counts for it.
void Session::upgrade() {
  if (below_ended_ || client_->closing()) return end();
  below_->keep_unsent_below(0);
  auto line = std::make_unique<net::HandoverStream>(std::move(below_));
  line->start(this);
  line->give_back(std::exchange(in_, {}));
  std::unique_ptr<PeerInfo> tls = client_->admission().release_socket();
  client_->close(proto::CloseReason::client_closed);
  ingress_.accept_websocket(reactor_, std::move(line), client_->way().with(Protocol::nats), rules_,
                            std::move(tls));
}

Refusal Session::judge(const net::HttpHead& head) {
  release_token();
  request_ = Request();
  error_.clear();
  cors_.clear();
  body_ = net::BodyDecoder(head);
  keeps_alive_ = head.version == "HTTP/1.1" && !head.has_token("Connection", "close");
  expects_continue_ = head.has_token("Expect", "100-continue");
  if (!body_.fault().empty()) {
    keeps_alive_ = false;
    return {400, std::string(body_.fault())};
  }
  const std::optional<std::string> fault = fault_of_page(head, rules_);
  if (!fault) cors_ = cors_headers(head);
  if (is_public(head)) return {};
  if (fault) return {403, "origin not allowed: " + *fault};
  if (head.method == "OPTIONS") return {};
  if (Refusal refusal = read_request(head, request_); refusal.status != 0) return refusal;
  if (is_too_large(body_.left())) return {413, size_fault()};
  net::WsUpgrade client = net::http_request(head, rules_);
  if (!client.accepted) return {431, client.reason};
  if (client.forwarded_chain != forwarded_) {
    if (client_->admission().change_client(client)) logged_in_ = false;
    forwarded_.reset();
    if (client_->admission().address_is_full())
      return {429, std::string(proto::err::kMaxAddressConnections)};
    forwarded_ = client.forwarded_chain;
  }
  PresentedCredentials shown{credentials_of(head), std::move(client.headers)};
  if (!request_.token.empty()) {
    std::optional<PresentedCredentials> found =
        shared_.tokens->use(request_.token, reactor_.now_ns());
    if (!found) return {401, "the token is not valid any more: POST /token returns a new one"};
    uses_token_ = true;
    shown = std::move(*found);
  }
  if (request_.kind == Kind::token) shown_ = shown;
  const std::array<uint8_t, 32> login = digest_of(shown);
  if (logged_in_ && login == login_) return {};
  login_ = login;
  logged_in_ = false;
  client_->admission().expect_login(std::move(shown.credentials), std::move(shown.headers),
                                    shown.issued_ns);
  return {};
}

void Session::release_token() {
  if (std::exchange(uses_token_, false)) shared_.tokens->release(request_.token, reactor_.now_ns());
}

// A request waits before it takes effect, because its client need not wait for the answer to send the next one.
void Session::wait_for_turn() {
  if (up_ == nullptr) return;
  size_t bytes = to_size(body_.left()) + request_.headers.size() + request_.queue.size();
  for (const std::string& subject : request_.subjects) bytes += subject.size();
  if (request_.kind == Kind::request) bytes += request_.inbox.size();
  const std::optional<int64_t> wait_ns =
      client_->admission().book(std::max<size_t>(request_.subjects.size(), 1), bytes);
  if (!wait_ns) return refuse(429, "faster than max_msgs_per_second or max_bytes_per_second allow");
  if (*wait_ns == 0) return carry_out();
  step_ = Step::paced;
  set_deadline(*wait_ns);
}

void Session::carry_out() {
  if (request_.kind == Kind::token) {
    shown_.issued_ns = net::unix_clock_ns();
    const std::shared_ptr<MemoryOwner> owner = reactor_.memory().clients().owner_of(*client_);
    if (owner != nullptr && !owner->may_grow(shown_.size()))
      return refuse(503, owner->refuse(shown_.size()));
    const std::string token =
        shared_.tokens->issue(std::exchange(shown_, {}), reactor_.now_ns(), owner);
    if (token.empty()) return refuse(503, "too many tokens are valid: try again later");
    return answer(token_answer(token, LoginTokens::kLifeNs / kNsPerSecond, cors_, !keeps_alive_));
  }
  id_ = std::to_string(++requests_) + ".";
  if (request_.kind == Kind::subscribe) return subscribe();
  body_read_ = 0;
  body_begun_ns_ = reactor_.now_ns();
  set_deadline(kHeadNs);
  if (body_.chunked() || request_.gzip)
    step_ = Step::collect;
  else
    begin_publish(body_.left());
  if (up_ == nullptr) return;
  if (expects_continue_ && in_.empty() && !body_.complete() && step_ != Step::over) {
    out_ += net::status_line(100) + "\r\n";
    send();
  }
  take_body();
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
  if (told_.empty()) net::free_text(told_);
  tells_ = false;
}

void Session::resume_reading() {
  paused_ = false;
  tell_rest();
  watch_input();
}

size_t Session::write(std::span<const iovec> parts) {
  size_t taken = 0;
  if (step_ != Step::file && !out_.empty() && !send()) {
    starved_ = true;
    return 0;
  }
  if (step_ == Step::events && feed_ == nullptr && from_server_.between_operations()) {
    size_t size = 0;
    for (const iovec& part : parts) size += part.iov_len;
    if (size <= EventTexts::kMaxRun) {
      write_run(parts);
      return size;
    }
  }
  if (step_ == Step::events) shared_.texts->lend(out_);
  for (const iovec& part : parts) {
    std::string_view bytes(static_cast<const char*>(part.iov_base), part.iov_len);
    while (!bytes.empty()) {
      on_event(from_server_.next(bytes));
      if (out_.size() < kBatch || step_ == Step::file || send()) continue;
      starved_ = true;
      return taken + part.iov_len - bytes.size();
    }
    taken += part.iov_len;
  }
  if (step_ != Step::file && send()) ask_stream();
  return taken;
}

size_t Session::write_below(std::string_view bytes) {
  const iovec part{const_cast<char*>(bytes.data()), bytes.size()};
  const size_t taken = below_->write({&part, 1});
  unsent_ += taken;
  return taken;
}

bool Session::send() {
  if (!out_.empty()) out_.erase(0, write_below(out_));
  if (!out_.empty()) return false;
  shared_.texts->take_back(out_);
  return true;
}

void Session::on_writable() {
  if (!send() || up_ == nullptr) return;
  if (step_ == Step::over || step_ == Step::upgrade) plan_work();
  read_piece();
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
    if (step_ == Step::events) end_events(from_server_.error());
  }
}

void Session::on_message() {
  if (!from_server_.sid().starts_with(id_)) return;  // a late reply to an earlier request
  if (feed_ != nullptr) return on_stored(!from_server_.sid().ends_with("stream"));
  if (step_ == Step::answer && request_.kind == Kind::subscribe) begin_events();
  if (step_ == Step::events) {
    shared_.texts->append(out_, from_server_, request_.format);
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
    if (request_.format.stored) return refuse_events();
    if (request_.kind == Kind::request) later_ += "UNSUB " + id_ + "\r\n";
    refuse(status_of_error(error_), error_);
  } else if (request_.kind == Kind::publish) {
    answer(text_answer(204, "", cors_, !keeps_alive_));
  } else if (request_.kind == Kind::request) {
    set_deadline(request_.timeout_ns);
  } else if (feed_ != nullptr) {
    set_deadline(kHeadNs);
    ask_stream();
  } else if (request_.kind == Kind::subscribe) {
    begin_events();
  }
}

void Session::answer(std::string_view text) {
  out_.append(head_only_ ? without_body(text) : text);
  if (client_->admission().leave_client()) forwarded_.reset();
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

// A page of another site can read the refusal only if it has headers for CORS, and if its preflight has succeeded.
void Session::answer_unjudged(std::string_view reason) {
  net::HttpHead head;
  size_t size = 0;
  const bool parsed =
      net::parse_http_head(in_, head, size, net::HttpBody::allowed) == net::HttpParse::done;
  const bool allowed = parsed && !fault_of_page(head, rules_);
  if (allowed && head.method == "OPTIONS")
    out_ += preflight_answer(head, true);
  else
    out_ += text_answer(status_of_error(reason), reason, allowed ? cors_headers(head) : "", true);
  if (!parsed) return;
  body_ = net::BodyDecoder(head);
  in_.erase(0, size);
}

void Session::close(uint16_t code, std::string_view why) {
  if (up_ == nullptr) return;
  up_ = nullptr;
  reactor_.timers().cancel(work_timer_);
  reactor_.timers().cancel(deadline_);
  leave_polls();
  release_token();
  drop_download();
  if (below_ == nullptr) return;
  const std::string_view reason = error_.empty() ? why : std::string_view(error_);
  if (waits())
    out_ += text_answer(status_of_error(reason), reason, cors_, true);
  else if (step_ == Step::head && !in_.empty())
    answer_unjudged(reason);
  else if (step_ == Step::events)
    append_end(out_, request_.format);
  send();
  std::string_view rest = in_;
  body_.take(rest, nullptr);
  std::string unsent = std::exchange(out_, {});
  if (body_.complete() || below_ended_) return below_->close(code, why);
  shared_.lingering_close->keep(reactor_, std::move(below_), std::move(unsent), body_);
}

}  // namespace pipit::http_api

// The body of a request of a Session, on its way to the Connection.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/limits.h"
#include "protocol/to_size.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"
#include "server/web/http/session.h"
#include "transport/free_text.h"
#include "transport/http/gzip.h"

namespace pipit::http_api {
namespace {

constexpr int64_t kSlowestBody = 8 * 1024;  // bytes in a second, after kHeadNs

}  // namespace

int64_t Session::max_payload() const {
  const int64_t max = reactor_.settings().options.max_payload;
  return max < 0 ? proto::kMaxSize : max;
}

size_t Session::buffer_bytes() const {
  size_t bytes = from_server_.held_bytes() + (below_ == nullptr ? 0 : below_->buffer_bytes());
  for (const std::string* text : {&in_, &out_, &told_, &collected_})
    bytes += net::text_memory(*text);
  return bytes;
}

bool Session::is_too_large(uint64_t body_size) const {
  return body_size + request_.headers.size() > static_cast<uint64_t>(max_payload());
}

std::string Session::size_fault() const {
  return "the message is larger than max_payload, " + std::to_string(max_payload()) + " bytes";
}

// The payload has to follow.
void Session::begin_publish(uint64_t body_size) {
  std::string lines, reply;
  if (request_.kind == Request::Kind::request) {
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
  const size_t size = std::min(in_.size(), to_size(body_.left()));
  if (size > 0) body_.skip(size);
  body_read_ += size;
  const std::string read = std::exchange(in_, {});
  in_ = read.substr(size);
  tell(std::string_view(read).substr(0, size));
  if (body_.complete() && step_ == Step::body) after_body();
}

void Session::judge_collected() {
  if (!body_.fault().empty() || is_too_large(collected_.size())) {
    net::free_text(collected_);
    keeps_alive_ = false;
    return body_.fault().empty() ? refuse(413, size_fault()) : refuse(400, body_.fault());
  }
  if (!body_.complete()) return client_->count_buffers();
  if (request_.gzip) {
    Result<std::string> plain = net::gunzip(std::exchange(collected_, {}),
                                            to_size(max_payload()) - request_.headers.size());
    if (!plain)
      return plain.error().code == Errc::exhausted ? refuse(413, size_fault())
                                                   : refuse(400, plain.error().text);
    collected_ = std::move(plain.value());
  }
  client_->admission().charge(0, collected_.size());
  begin_publish(collected_.size());
  tell(std::exchange(collected_, {}));
  if (step_ == Step::body) after_body();
}

void Session::after_body() {
  step_ = Step::answer;
  // The time for a reply begins at the PONG, so that a short one hides no refusal. This bounds a paused Connection.
  if (request_.kind == Request::Kind::request)
    set_deadline(request_.timeout_ns + kHeadNs);
  else
    reactor_.timers().cancel(deadline_);
  tell_and_ask("\r\n");
  if (!later_.empty()) plan_work();
}

// Checks that a client sends its body fast enough. Time in which the Connection accepts no bytes does not count.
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

}  // namespace pipit::http_api

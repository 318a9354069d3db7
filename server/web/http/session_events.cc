// The event streams of a Session.
#include <cerrno>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pipit_config.h"
#include "protocol/errors.h"
#include "server/broker/reactor.h"
#include "server/web/history/history.h"
#include "server/web/http/answer.h"
#include "server/web/http/event_texts.h"
#include "server/web/http/session.h"

namespace pipit::http_api {
namespace {

constexpr int64_t kAwakeNs = 15 * kNsPerSecond;
constexpr uint8_t kStuckMax = 4;

// What makes the subject of a request one of history; empty: it reads no stream.
std::string history_prefix(const Request& request) {
  if (request.stream.empty()) return {};
  if (!request.last_id) return "$PIPIT.NEW." + request.stream + ".";
  return "$PIPIT.EVENTS." + request.stream + "." + std::to_string(request.last_id->stream) + "." +
         std::to_string(request.last_id->seq) + ".";
}

// Why history was refused, without the subject that the client has never seen; empty: `error` has no such cause.
std::string_view cause_of_refusal(std::string_view error) {
  const size_t colon = error.find(": ");
  return colon == error.npos ? std::string_view() : error.substr(colon + 2);
}

}  // namespace

void Session::subscribe() {
  if (request_.slow_consumer) {
    std::vector<SlowConsumerRule> rules{{.action = *request_.slow_consumer}};
    // The first rule is for ">", which leaves these out.
    for (const std::string& subject : request_.subjects)
      if (subject.starts_with('$')) rules.push_back({subject, *request_.slow_consumer});
    client_->admission().choose_slow_consumer_rules(std::move(rules));
  }
  step_ = Step::answer;
  if (!PIPIT_JETSTREAM && request_.format.stored) return read_remote_stream();
  std::string lines;
  size_t subscriptions = 0;
  for (const std::string& subject : request_.subjects) {
    lines.append("SUB ").append(history_prefix(request_)).append(subject).append(" ");
    if (!request_.queue.empty()) lines.append(request_.queue).append(" ");
    lines.append(id_).append(std::to_string(subscriptions++)).append("\r\n");
  }
  tell_and_ask(std::move(lines));
}

void Session::begin_events() {
  step_ = Step::events;
  out_ += events_head(cors_, request_.format.chunked);
  set_deadline(kAwakeNs / checks_per_awake());
}

void Session::refuse_events() {
  if (feed_ != nullptr || status_of_error(error_) != 403)
    return refuse(status_of_error(error_), error_);
  const std::string_view cause = cause_of_refusal(error_);
  if (cause.empty()) return refuse(403, proto::err::subscribe_violation(request_.subjects[0], {}));
  if (cause == rooms::kNoSuchStream || cause == rooms::kAccountWithoutJetStream)
    if (client_->rights().has_lasting_right("$JS.API.DIRECT.GET." + request_.stream,
                                            client_->reactor()))
      return read_remote_stream();
  refuse(cause == rooms::kNoRightToStream ? 403 : 404,
         "stream " + request_.stream + ": " + std::string(cause));
}

// The browser connects again, and gets the fault as an answer if it lasts.
void Session::end_events(std::string_view why) {
  append_comment(out_, why, request_.format);
  append_end(out_, request_.format);
  step_ = Step::over;
  plan_work();
}

void Session::write_run(std::span<const iovec> run) {
  using Event = proto::ServerText::Event;
  EventTexts& texts = *shared_.texts;
  if (const std::string_view events = texts.find(run, request_.format); !events.empty()) {
    quiet_ = false;
    out_ = events.substr(write_below(events));
    return;
  }
  texts.lend(out_);
  bool only_events = true;
  for (const iovec& part : run) {
    std::string_view bytes(static_cast<const char*>(part.iov_base), part.iov_len);
    while (!bytes.empty()) {
      const Event event = from_server_.next(bytes);
      only_events &= event == Event::need_more ||
                     (event == Event::message && from_server_.sid().starts_with(id_));
      on_event(event);
    }
  }
  if (only_events && from_server_.between_operations()) texts.remember(run, request_.format, out_);
  send();
}

// Proxies close a connection without traffic after 30 s or a minute, so an empty comment is sent before. A client whose
// machine is gone acknowledges none of these, and its connection is closed.
void Session::keep_awake() {
  const size_t unsent = below_->unsent_bytes();
  stuck_ = unsent > 0 && unsent >= unsent_ ? static_cast<uint8_t>(stuck_ + 1) : uint8_t{0};
  unsent_ = unsent;
  if (stuck_ > kStuckMax * checks_per_awake()) return end(ETIMEDOUT);
  // A single check may find bytes that were written a moment ago.
  if (up_ != nullptr) client_->served().set_silent(stuck_ >= 2);
  set_deadline(kAwakeNs / checks_per_awake());
  if (!out_.empty()) return;
  if (feed_ != nullptr && feed_->is_unanswered())
    end_events("the stream does not answer");
  else if (std::exchange(quiet_, true))
    append_comment(out_, {}, request_.format);
  send();
  // A poll does not find a message whose time is not after that of the one before.
  if (feed_ != nullptr) wake();
}

}  // namespace pipit::http_api

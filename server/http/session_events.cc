// The event streams of a Session.
#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/subject.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"
#include "server/http/answer.h"
#include "server/http/event_texts.h"
#include "server/http/session.h"

namespace pipit::http_api {
namespace {

constexpr int64_t kAwakeNs = 15 * kNsPerSecond;
constexpr uint8_t kStuckMax = 4;

}  // namespace

void Session::subscribe() {
  if (request_.slow_consumer) {
    std::vector<SlowConsumerRule> rules{{.action = *request_.slow_consumer}};
    // The first rule is for ">", which leaves these out.
    for (const std::string& subject : request_.subjects)
      if (subject.starts_with('$')) rules.push_back({subject, *request_.slow_consumer});
    client_->admission().choose_slow_consumer_rules(std::move(rules));
  }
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
    // A subscription such as ">" would take each request and each answer for a new message, and ask again without
    // end. It has shown that the user may read the subject, and polls find the messages.
    const std::string& subject = request_.subjects[0];
    if (proto::matches(subject, feed_->api()) || proto::matches(subject, request_.inbox))
      lines.append("UNSUB ").append(id_).append("0\r\n");
  }
  step_ = Step::answer;
  tell_and_ask(std::move(lines));
}

void Session::begin_events() {
  step_ = Step::events;
  out_ += events_head(cors_);
  set_deadline(kAwakeNs);
  if (feed_ == nullptr || up_ == nullptr) return;
  const std::string key =
      client_->account().name + " " + request_.stream + " " + request_.subjects[0];
  seat_ = shared_.polls->join(reactor_, key, *this);
}

// The browser connects again, and gets the fault as an answer if it lasts.
void Session::end_events(std::string_view why) {
  out_.append(": ").append(why).append("\n\n");
  step_ = Step::over;
  plan_work();
}

void Session::write_run(std::span<const iovec> run) {
  using Event = proto::ServerText::Event;
  EventTexts& texts = *shared_.texts;
  if (const std::string_view events = texts.find(run); !events.empty()) {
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
  if (only_events && from_server_.between_operations()) texts.remember(run, out_);
  send();
}

// Proxies close a connection without traffic after 30 s or a minute, so an empty comment is sent before. A client whose
// machine is gone acknowledges none of these, and its connection is closed.
void Session::keep_awake() {
  const size_t unsent = below_->unsent_bytes();
  stuck_ = unsent > 0 && unsent >= unsent_ ? static_cast<uint8_t>(stuck_ + 1) : uint8_t{0};
  unsent_ = unsent;
  if (stuck_ > kStuckMax) return end(ETIMEDOUT);
  set_deadline(kAwakeNs);
  if (!out_.empty()) return;
  if (feed_ != nullptr && feed_->is_unanswered())
    end_events("the stream does not answer");
  else if (std::exchange(quiet_, true))
    out_ += ":\n\n";
  send();
  // A poll does not find a message whose time is not after that of the one before.
  if (feed_ != nullptr) wake();
}

// A message for a reader of a stream: a part of an answer, or `announced` by its publisher.
void Session::on_stored(bool announced) {
  if (announced) return feed_->announce(from_server_.body());
  if (step_ != Step::answer && step_ != Step::events) return;
  std::string events;
  const std::string fault = feed_->take(from_server_, events);
  if (!fault.empty() && step_ == Step::answer)
    return refuse(404, "stream " + request_.stream + ": " + fault);
  if (step_ == Step::answer) begin_events();
  out_ += events;
  if (!events.empty()) quiet_ = false;
  if (!fault.empty()) return end_events(fault);
  if (const std::optional<int64_t> found_ns = feed_->take_found(); found_ns && seat_)
    shared_.polls->answered(*seat_, *found_ns);
}

// The next messages are asked for when the client has taken the last ones.
void Session::ask_stream() {
  if (feed_ == nullptr || up_ == nullptr || !out_.empty() || !error_.empty() || step_ == Step::over)
    return;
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

bool Session::poll() {
  if (step_ != Step::events || !out_.empty() || !feed_->poll()) return false;
  ask_stream();
  return true;
}

void Session::wake() {
  feed_->ask_now();
  ask_stream();
}

void Session::leave_polls() {
  if (seat_) shared_.polls->leave(*seat_);
  seat_.reset();
}

}  // namespace pipit::http_api

// The event streams of a Session that read a stream of another server or account, by a StreamFeed.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "protocol/subject.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"
#include "server/web/http/session.h"

namespace pipit::http_api {

void Session::read_remote_stream() {
  const std::string& subject = request_.subjects[0];
  feed_ = std::make_unique<StreamFeed>(request_.stream, subject, request_.last_id, request_.format);
  request_.inbox += make_unique_id();
  error_.clear();
  later_ +=
      "SUB " + subject + " " + id_ + "news\r\nSUB " + request_.inbox + " " + id_ + "stream\r\n";
  // A subscription such as ">" would take each request and each answer for a new message, and ask again without
  // end. It has shown that the user may read the subject, and polls find the messages.
  if (proto::matches(subject, feed_->api()) || proto::matches(subject, request_.inbox))
    later_ += "UNSUB " + id_ + "news\r\n";
  later_ += "PING\r\n";
  ++pongs_due_;
  plan_work();
}

// A message for a reader of a stream: a part of an answer, or `announced` by its publisher.
void Session::on_stored(bool announced) {
  if (announced) return feed_->announce(from_server_.body());
  if (step_ != Step::answer && step_ != Step::events) return;
  std::string events;
  const std::string fault = feed_->take(from_server_, events);
  if (!fault.empty() && step_ == Step::answer)
    return refuse(404, "stream " + request_.stream + ": " + fault);
  if (step_ == Step::answer) {
    begin_events();
    if (up_ != nullptr)
      seat_ = shared_.polls->join(
          reactor_, client_->account().name + " " + request_.stream + " " + request_.subjects[0],
          *this);
  }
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
  reactor_.timers().cancel(retry_timer_);
  if (seat_) shared_.polls->leave(*seat_);
  seat_.reset();
}

}  // namespace pipit::http_api

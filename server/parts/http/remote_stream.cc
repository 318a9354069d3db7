#include "server/parts/http/remote_stream.h"

#include <cstdint>

#include "protocol/subject.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"
#include "server/parts/http/request_body.h"

namespace pipit::http_api {

RemoteStream::RemoteStream(Endpoint& client, net::Timer& work, StreamPolls& polls,
                           const Request& request)
    : client_(client),
      work_(work),
      polls_(polls),
      inbox_(request.inbox + make_unique_id()),
      group_(client.account().name + " " + request.stream + " " + request.subjects[0]),
      feed_(request.stream, request.subjects[0], request.last_id, request.format) {}

RemoteStream::~RemoteStream() {
  client_.reactor().timers().cancel(retry_timer_);
  if (member_) polls_.leave(*member_);
}

std::optional<HeldMessage> RemoteStream::next_request() {
  Reactor& reactor = client_.reactor();
  if (const std::string body = feed_.next_request(); !body.empty())
    return copy_message({.subject = feed_.api(), .reply = inbox_, .bytes = body},
                        reactor.compose_area());
  if (const int64_t delay_ns = feed_.retry_delay_ns(); delay_ns > 0 && !retry_timer_.armed())
    reactor.timers().arm(retry_timer_, reactor.after(delay_ns));
  return std::nullopt;
}

bool RemoteStream::hears_itself(std::string_view subject) const {
  return proto::matches(subject, feed_.api()) || proto::matches(subject, inbox_);
}

std::string RemoteStream::read_answer(const proto::Message& answer, std::string& events) {
  std::string fault = feed_.take(answer, events);
  if (!fault.empty()) return fault;
  if (!member_) member_ = polls_.join(client_.reactor(), group_, *this);
  if (const std::optional<int64_t> found_ns = feed_.take_found())
    polls_.answered(*member_, *found_ns);
  plan_request();
  return {};
}

void RemoteStream::announce(std::string_view payload) {
  feed_.announce(payload);
  plan_request();
}

bool RemoteStream::check() {
  if (feed_.is_unanswered()) return false;
  wake();  // a poll misses a message whose timestamp is not later than the previous one
  return true;
}

bool RemoteStream::poll() {
  if (client_.closing() || client_.pending_bytes() > 0 || !feed_.poll()) return false;
  plan_request();
  return true;
}

void RemoteStream::wake() {
  feed_.ask_now();
  plan_request();
}

void RemoteStream::on_retry() {
  feed_.ask_again();
  plan_request();
}

void RemoteStream::plan_request() {
  Reactor& reactor = client_.reactor();
  if (!work_.armed()) reactor.timers().arm(work_, reactor.now_ns());
}

}  // namespace pipit::http_api

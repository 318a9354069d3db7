#include "server/parts/tokens/callout/callout_client.h"

#include <algorithm>
#include <charconv>
#include <memory>
#include <utility>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"

namespace pipit {

CalloutClient& CalloutClient::open(Reactor& reactor, const std::string& account,
                                   std::function<void()> closed) {
  const uint32_t slot = reactor.take_slot();
  const uint64_t cid = reactor.broker().next_cid.fetch_add(1, std::memory_order_relaxed);
  auto port = std::make_unique<CalloutClient>(reactor, slot, cid, account, std::move(closed));
  CalloutClient& opened = *port;
  reactor.add(std::move(port));
  // The client must be registered with the reactor before it subscribes.
  (void)opened.subscribe(opened.inbox_ + "*", {}, "1");
  return opened;
}

CalloutClient::CalloutClient(Reactor& reactor, uint32_t slot, uint64_t cid,
                             const std::string& account, std::function<void()> closed)
    : InternalEndpoint(reactor, slot, cid),
      inbox_(std::string(kInboxes) + make_unique_id() + "."),
      closed_(std::move(closed)),
      late_timer_(*this, &CalloutClient::on_late_timer) {
  wants_.headers = true;
  pauses().never_stall();
  enter(account);
}

CalloutClient::~CalloutClient() { reactor_.timers().cancel(late_timer_); }

void CalloutClient::ask(std::string_view headers, std::string_view payload, int64_t timeout_ns,
                        Answered answered) {
  if (closing_) return answered(nullptr);
  const uint64_t number = next_++;
  waiting_.emplace(number, Question{std::move(answered), {reactor_.after(0), timeout_ns}});
  arm();
  const std::string reply = inbox_ + std::to_string(number);
  const Outgoing out{.subject = kRequests, .reply = reply, .headers = headers, .bytes = payload};
  const Composed composed = compose(out, area_, false);
  reactor_.delivery().publish(*this, composed.message, composed.own ? composed.own : area_.slab());
}

Delivered CalloutClient::deliver(const router::SubRef& ref, const proto::Message& message,
                                 const net::SlabRef&, uint64_t origin_cid) {
  if (wanted(ref, message.subject, origin_cid) == nullptr) return Delivered::no;
  // A consumer may deliver messages here under their original subjects.
  if (!message.subject.starts_with(inbox_)) return Delivered::no;
  const std::string_view digits = message.subject.substr(inbox_.size());
  uint64_t number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  const auto found = waiting_.find(number);
  if (found == waiting_.end()) return Delivered::yes;  // answered, or too late
  const Answered answered = std::move(found->second.answered);
  waiting_.erase(found);
  const std::string body(message.body());
  answered(&body);
  return Delivered::yes;
}

void CalloutClient::arm() {
  if (waiting_.empty() || late_timer_.armed()) return;
  reactor_.timers().arm(late_timer_,
                        reactor_.peer_time().deadline_ns(waiting_.begin()->second.wait));
}

void CalloutClient::on_late_timer() {
  // Older requests expire first, unless a reload has shortened the timeout.
  while (!waiting_.empty() &&
         reactor_.peer_time().is_over(waiting_.begin()->second.wait, reactor_.now_ns())) {
    const Answered answered = std::move(waiting_.begin()->second.answered);
    waiting_.erase(waiting_.begin());
    answered(nullptr);
  }
  arm();
}

void CalloutClient::on_close() {
  for (const auto& [number, question] : std::exchange(waiting_, {})) question.answered(nullptr);
  reactor_.timers().cancel(late_timer_);
  closed_();
  finish();
}

}  // namespace pipit

// Endpoint: messages that ask for a trace, as their publisher and as their subscriber sees them.
#include <memory>

#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/publishing.h"
#include "server/broker/reactor.h"
#include "server/broker/trace/message_trace.h"
#include "server/broker/trace/trace_request.h"

namespace pipit {
namespace {

// A trace is much larger than its message. Whoever has asked for traces of so many subscribers waits until the last of
// them is sent, so that a read full of messages does not fill the memory.
constexpr size_t kManyTraced = 256;

}  // namespace

// Where its trace goes; empty: there is none.
std::string_view Endpoint::destination_of(const TraceRequest& request) const {
  if (!request.destination.empty() || !request.sampled) return request.destination;
  const TraceOptions* const rule = account_->trace();
  const bool is_sample =
      rule != nullptr && reactor_.random().below(100) < static_cast<uint64_t>(rule->sampling);
  return is_sample ? std::string_view(rule->destination) : std::string_view();
}

bool Endpoint::publish_traced(const proto::Message& message, const net::SlabRef& slab) {
  const TraceRequest request(message.headers());
  const std::string_view destination = destination_of(request);
  if (destination.empty()) return false;
  if (!proto::is_valid_literal(destination)) return request.only;
  proto::Message event;
  event.subject = destination;
  if (!has_lasting_right(destination) || refused(destination, {})) {
    refuse_publish(event, true);
    return true;
  }

  const HeldMessage* const other = mapped(message, slab);
  const HeldMessage held = other == nullptr ? with_requester(message, slab)
                                            : with_requester(other->message, other->slab);
  const proto::Message& named = held.message;
  const Refusal refused_for = judge(named, true);
  const bool is_refused = refused_for != Refusal::none;
  const bool by_rights = refused_for == Refusal::no_right;
  const std::string why = !is_refused ? ""
                          : by_rights ? proto::err::publish_violation(named.subject)
                                      : refusal(named.subject, named.reply);
  MessageTrace::Ingress from = ingress(message.subject, message.headers());
  from.size = message.header_size + message.body().size();
  from.destination = destination;
  from.only = request.only;
  from.error = why;
  const auto trace = std::make_shared<MessageTrace>(broker_, from);
  if (other != nullptr) trace->mapped(named.subject);
  if (is_refused) {
    refuse_publish(named, by_rights);
  } else {
    accept_publish();
    traced_ += 1 + static_cast<uint32_t>(reactor_.delivery().publish_traced(*this, named, *trace));
    if (traced_ > kManyTraced && way_ != kInProcess) {
      traced_ = 0;
      pauses().pause(Pause::trace);
      trace->hold_publisher();
    }
  }
  trace->done();
  return true;
}

MessageTrace::Ingress Endpoint::ingress(std::string_view subject, std::string_view headers) const {
  MessageTrace::Ingress from;
  from.account = account_;
  from.publisher = {cid_, slot_, reactor_.index()};
  if (details_ != nullptr) from.client = details_->name;
  from.subject = subject;
  from.headers = headers;
  return from;
}

void Endpoint::trace_too_large(std::string_view subject, std::string_view headers, size_t size) {
  const TraceRequest request(headers);
  MessageTrace::Ingress from = ingress(subject, headers);
  from.size = size;
  from.destination = destination_of(request);
  from.error = "maximum payload exceeded";
  if (proto::is_valid_literal(from.destination) && has_lasting_right(from.destination) &&
      !refused(from.destination, {}) && may_reply_to(from.destination))
    std::make_shared<MessageTrace>(broker_, from)->done();
}

MessageTrace::Egress Endpoint::judge_traced(const router::SubRef& ref, std::string_view subject,
                                            uint64_t origin_cid) {
  MessageTrace::Egress egress;
  const SubscriptionRecord* const sub = subscriptions_.at(ref.sub, ref.generation);
  if (closing_ || sub == nullptr)
    egress.error = closing_ ? "Not delivered because client is closed"
                            : "Not delivered because subscription is closed";
  // Without it, this may be a client of another account that has got the place of the subscriber.
  if (sub == nullptr) return egress;
  egress.cid = cid_;
  if (details_ != nullptr) egress.client = details_->name;
  if (closing_) return egress;
  egress.subscription = sub->subject();
  egress.queue = sub->queue();
  if (origin_cid == cid_ && !wants_.echo)
    egress.error = "Not delivered because of no echo";
  else if (filtered_ && !access_->rights().may_receive(subject, sub->queue()))
    egress.error = "Not delivered because subscription denies this subject";
  return egress;
}

Delivered Endpoint::deliver_traced(const router::SubRef& ref, const proto::Message& message,
                                   const net::SlabRef& slab, uint64_t origin_cid) {
  return MessageTrace::of(slab).only() ? Delivered::yes : deliver(ref, message, slab, origin_cid);
}

}  // namespace pipit

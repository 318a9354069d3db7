// What Delivery adds for a message that is traced. The message is copied to a slab that names its trace, and is routed
// like any other. Each reactor notes in the trace which subscribers get it, and why others do not.
#include <deque>
#include <utility>

#include "protocol/header_edit.h"
#include "server/broker/broker.h"
#include "server/broker/delivery.h"
#include "server/broker/imports/account_hop.h"
#include "server/broker/reactor.h"
#include "server/broker/trace/message_trace.h"
#include "server/broker/trace/trace_request.h"

namespace pipit {
namespace {

MessageTrace::Named with_destination(MessageTrace& trace, const proto::Message& message,
                                     std::string_view destination) {
  std::string headers(message.headers());
  proto::remove_header(headers, TraceRequest::kDestination);
  proto::append_header(headers, TraceRequest::kDestination, destination);
  return trace.hold(message, headers);
}

// Describes the subscription in `ref`, and why Endpoint::deliver() would refuse the message.
MessageTrace::Egress egress_of(Endpoint& target, const router::SubRef& ref,
                               std::string_view subject, uint64_t origin_cid) {
  MessageTrace::Egress egress;
  const SubscriptionRecord* const sub = target.subscriptions().at(ref.sub, ref.generation);
  if (target.closing() || sub == nullptr)
    egress.error = target.closing() ? "Not delivered because client is closed"
                                    : "Not delivered because subscription is closed";
  // If the subscription is gone, a client of another account may have reused the subscriber's slot.
  if (sub == nullptr) return egress;
  egress.cid = target.cid();
  egress.client = target.details().name;
  if (target.closing()) return egress;
  egress.subscription = sub->subject();
  egress.queue = sub->queue();
  if (origin_cid == target.cid() && !target.wants().echo)
    egress.error = "Not delivered because of no echo";
  else if (target.rights().filters_out(subject, *sub))
    egress.error = "Not delivered because subscription denies this subject";
  return egress;
}

}  // namespace

size_t Delivery::publish_traced(Endpoint& publisher, const proto::Message& message,
                                MessageTrace& trace) {
  const proto::Message resolved =
      domain_.covers(message.subject) ? domain_.resolve(message) : message;
  begin();
  std::deque<AccountHop> legs;
  AccountHop first;
  first.account = &publisher.account();
  first.to = resolved.subject;
  MessageTrace::Named held = trace.hold(resolved, resolved.headers());
  first.named = {held.message, std::move(held.slab)};
  first.traced = true;
  add_leg(legs, std::move(first));
  for (size_t i = 0; i < legs.size(); ++i) {
    const size_t known = legs.size();
    if (!legs[i].ends) expand(legs, i, &publisher);
    for (size_t next = known; next < legs.size(); ++next) trace_leg(legs, next, trace);
  }
  size_t subscribers = 0;
  for (AccountHop& leg : legs) {
    if (leg.traced) subscribers += leg.match->plain.size() + leg.match->groups.size();
    // A request that is only traced reaches no service, so no answer will come.
    if (trace.only() && !leg.reply.empty()) answers_.forget(std::exchange(leg.reply, {}));
  }
  deliver_legs(legs, &publisher, nullptr);
  return subscribers;
}

// Decides whether the trace continues in the account that a service import has reached.
void Delivery::trace_leg(std::deque<AccountHop>& legs, size_t at, MessageTrace& trace) {
  AccountHop& leg = legs[at];
  const AccountHop& from = legs[leg.parent];
  if (!from.traced) return;
  trace.imported(*leg.account, from.to, leg.to);
  leg.traced = !leg.answers && leg.route->service.allow_trace;
  leg.ends = !leg.traced && trace.only();
  std::string destination(TraceRequest::kDisabled);
  if (leg.traced) {
    // The service must not see the requester's trace subject, so it gets a generated one.
    destination =
        answers_.add({leg.account, from.account, trace.destination(), from.to, leg.route, nullptr},
                     reactor_.random(), reactor_.now_ns());
    answers_.forget(destination);
  }
  MessageTrace::Named held = with_destination(trace, leg.named.message, destination);
  leg.named = {held.message, std::move(held.slab)};
}

bool Delivery::traced_to_one(Endpoint& target, const router::SubRef& ref, const Parcel& parcel) {
  MessageTrace& trace = MessageTrace::of(parcel.slab);
  std::string subject(parcel.message.subject);
  const StreamRoute* route = nullptr;
  if (ref.import != 0 && ref.import < router::kByLink) {
    const StreamImports* const all = imports(target.account());
    route = all == nullptr ? nullptr : all->find(ref.import);
    if (route == nullptr || parcel.by_import) return false;
    if (std::string here = route->name_here(subject); !here.empty()) subject = std::move(here);
    trace.exported(target.account(), subject);
    if (!route->allow_trace) return trace.only() || hand_over(target, ref, parcel);
  }
  if (!target.is_client()) {
    proto::Message named = parcel.message;
    named.subject = subject;
    return traced_to_server(target, ref, {named, parcel.slab, parcel.origin, parcel.request});
  }
  MessageTrace::Egress egress = egress_of(target, ref, subject, parcel.origin.cid);
  if (route != nullptr) egress.subscription = route->to_listen_to(egress.subscription);
  const bool wanted = egress.error.empty();
  const bool taken = wanted && (trace.only() || hand_over(target, ref, parcel));
  if (wanted && !taken)
    egress.error = target.closing()
                       ? "Not delivered because client is closed"
                       : "Not delivered because fast producer not stalled and consumer is slow";
  trace.delivered(target.account(), egress);
  return taken;
}

// Delivers to a stream or another internal endpoint, which a trace does not list as a subscriber.
bool Delivery::traced_to_server(Endpoint& target, const router::SubRef& ref, const Parcel& parcel) {
  MessageTrace& trace = MessageTrace::of(parcel.slab);
  // The header stops a second trace when the stream delivers the message later.
  std::string headers(parcel.message.headers());
  proto::set_header(headers, TraceRequest::kDestination, TraceRequest::kDisabled);
  const MessageTrace::Named held = trace.hold(parcel.message, headers);
  return taken_with(target, target.deliver_traced(ref, held.message, held.slab, parcel.origin.cid),
                    parcel.origin);
}

}  // namespace pipit

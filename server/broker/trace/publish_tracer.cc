#include "server/broker/trace/publish_tracer.h"

#include <memory>

#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/broker/reserved_names.h"
#include "server/broker/trace/trace_request.h"

namespace pipit {
namespace {

// Returns the subject for the trace, or an empty view if the message is not traced.
std::string_view trace_destination(const Endpoint& publisher, const TraceRequest& request) {
  if (!request.destination.empty() || !request.sampled) return request.destination;
  const TraceOptions* const rule = publisher.account().trace();
  const bool is_sample = rule != nullptr && publisher.reactor().random().below(100) <
                                                static_cast<uint64_t>(rule->sampling);
  return is_sample ? std::string_view(rule->destination) : std::string_view();
}

MessageTrace::Ingress trace_ingress(const Endpoint& publisher, std::string_view destination,
                                    std::string_view subject, std::string_view headers,
                                    size_t size) {
  return {.account = &publisher.account(),
          .publisher = publisher.origin(),
          .client = publisher.details().name,
          .subject = subject,
          .headers = headers,
          .size = size,
          .destination = destination};
}

}  // namespace

PublishTracer::Decision PublishTracer::decide(const Endpoint& publisher, std::string_view headers) {
  const TraceRequest request(headers);
  const std::string_view destination = trace_destination(publisher, request);
  if (destination.empty()) return {};
  if (!proto::is_valid_literal(destination)) return {request.only ? Action::drop : Action::none};
  const bool is_allowed = publisher.rights().has_lasting_right(destination, publisher.reactor()) &&
                          !has_reserved_name(destination, {});
  return {is_allowed ? Action::trace : Action::refuse, destination, request.only};
}

MessageTrace::Ref PublishTracer::start(const Endpoint& publisher, const Decision& decision,
                                       const proto::Message& message, std::string_view error) {
  MessageTrace::Ingress from =
      trace_ingress(publisher, decision.destination, message.subject, message.headers(),
                    message.header_size + message.body().size());
  from.only = decision.only;
  from.error = error;
  return std::make_shared<MessageTrace>(publisher.reactor().broker(), from);
}

void PublishTracer::publish(Endpoint& publisher, const proto::Message& message,
                            MessageTrace& trace) {
  const size_t subscribers =
      publisher.reactor().delivery().publish_traced(publisher, message, trace);
  if (publisher.way() == kInProcess) return;
  if (const size_t events = size_t{events_} + 1 + subscribers; events <= kMaxEvents) {
    events_ = static_cast<uint16_t>(events);
    return;
  }
  events_ = 0;
  publisher.pauses().pause(Pause::trace);
  trace.hold_publisher();
}

void PublishTracer::trace_too_large(const Endpoint& publisher, std::string_view subject,
                                    std::string_view headers, size_t size) {
  const Decision decision = decide(publisher, headers);
  if (decision.action != Action::trace || !publisher.sender().may_reply_to(decision.destination))
    return;
  MessageTrace::Ingress from =
      trace_ingress(publisher, decision.destination, subject, headers, size);
  from.error = "maximum payload exceeded";
  std::make_shared<MessageTrace>(publisher.reactor().broker(), from)->done();
}

}  // namespace pipit

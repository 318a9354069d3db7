// Endpoint: writes and removes the header Pipit-User (User::sender_header), and checks the
// subjects to which a client can make others send (Permissions::reply).
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/permit.h"
#include "protocol/rfc3339.h"
#include "protocol/sender_headers.h"
#include "server/accounts/bounded_requests.h"
#include "server/accounts/sender_settings.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/publishing.h"
#include "server/broker/reactor.h"
#include "transport/loop.h"

namespace pipit {
namespace {

// Their value is a subject to which the server, or a client library that receives the message, sends.
constexpr std::string_view kDestinationHeaders[] = {
    TraceRequest::kDestination, "Nats-Schedule-Target", "Nmqtt-Response", "Nats-Consumer-Stalled"};
constexpr std::string_view kRollupHeader = "Nats-Rollup", kScheduleHeader = "Nats-Schedule";
// A stream deletes the messages on the subject of the first, and copies the last message on that of the second.
constexpr std::string_view kSchedulerHeader = "Nats-Scheduler",
                           kScheduleSourceHeader = "Nats-Schedule-Source";
// A stream's error for this header reveals the last sequence of the subject that it names.
constexpr std::string_view kExpectedSubjectHeader = "Nats-Expected-Last-Subject-Sequence-Subject";

// After any other line the JavaScript client stops reading its connection, and the Go client drops all headers.
bool has_valid_name(std::string_view line) {
  const size_t colon = line.find(':');
  return colon != std::string_view::npos && proto::is_header_name(line.substr(0, colon));
}

bool may_read_subject(const PermissionSet& rights, std::string_view subject) {
  return rights.may_subscribe(subject, {}) && rights.may_receive(subject, {});
}

// A schedule runs while its user is away, so no permit can end it. True: the schedule repeats, or copies a message that is
// stored later.
bool outlasts_rights(std::string_view pattern, bool has_source) {
  constexpr std::string_view kAt = "@at ";
  if (!pattern.starts_with(kAt)) return true;
  if (!has_source) return false;
  std::string fault;
  const std::optional<proto::Timestamp> time =
      proto::parse_rfc3339(pattern.substr(kAt.size()), fault);
  return time && time->unix_ns() > net::Loop::unix_ns();
}

}  // namespace

void Endpoint::update_sender_rules() {
  const Options& options = reactor_.settings().options;
  const SenderSettings own = details_ == nullptr ? SenderSettings() : details_->sender;
  const bool is_bounded = bounded_rights() != nullptr;
  if (is_bounded && !closing_)
    broker_.permits.set_rights(this, account_->name, identity(),
                               bounded_rights()->shared_from_this());
  else if (has_sender_rules_ != 0)
    broker_.permits.remove(this);
  const bool is_named = own.is_named || port_names_senders(options, way_);
  has_sender_rules_ = is_named || is_bounded ? 1 : 0;
  is_named_ = is_named;
  // A visitor may log in as a leaf node unless these have users of their own.
  is_trusted_ = own.is_trusted ||
                (is_leaf() && options.leafnodes.trust_sender_header && has_sender_rules_ == 0);
  // Only its answer shows that the program uses the header.
  if ((own.is_named || own.is_trusted) && options.on_login != nullptr &&
      !account_->guards_senders())
    broker_.accounts.guard_senders_of(*account_);
}

const PermissionSet* Endpoint::bounded_rights() const {
  const PermissionSet* const rights = publisher_rights();
  return rights != nullptr && rights->bounds_replies() ? rights : nullptr;
}

bool Endpoint::may_reply_to(std::string_view subject) const {
  const PermissionSet* const rights = bounded_rights();
  return rights == nullptr || rights->may_reply_to(subject);
}

std::optional<std::string> Endpoint::sender_headers(std::string_view headers) const {
  const bool drops_sender = !is_trusted_ && (is_named_ || account_->guards_senders());
  // A leaf node writes this header for its own clients, and they would be free of their bounds without it.
  const bool drops_requester = bounded_rights() != nullptr || (drops_sender && !is_leaf());
  if (has_sender_rules_ == 0 && !(drops_sender && proto::may_name_sender(headers)))
    return std::nullopt;

  proto::LenientHeaders lines(headers);
  std::string block = std::string(lines.version()).append(proto::kHeaderEnd);
  bool has_sender = false;
  while (lines.next()) {
    if (!has_valid_name(lines.line())) continue;
    const bool is_sender = lines.is(proto::kSenderHeader);
    const bool is_requester = lines.is(proto::kRequesterHeader) || lines.is(proto::kPermitHeader);
    if (is_sender ? drops_sender : drops_requester && is_requester) continue;
    has_sender |= is_sender;
    block.append(lines.line()).append(proto::kHeaderEnd);
  }
  block += proto::kHeaderEnd;
  if (is_named_ && !has_sender && !identity().empty())
    proto::append_header(block, proto::kSenderHeader, identity());
  if (block == proto::kHeaderBegin) block.clear();
  if (block == headers) return std::nullopt;
  return block;
}

std::string_view Endpoint::forbidden_header(std::string_view headers) const {
  const PermissionSet* const rights = publisher_rights();
  std::string_view schedule;
  bool has_source = false;
  for (proto::LenientHeaders lines(headers); lines.next();) {
    const std::string_view value = lines.value();
    if (value.empty()) continue;
    if (lines.is(kRollupHeader) && proto::lowered(value) == "all") return kRollupHeader;
    if (rights == nullptr) continue;
    for (const std::string_view name : kDestinationHeaders)
      if (lines.is(name) && !may_reply_to(value)) return name;
    if (lines.is(kSchedulerHeader) && !rights->may_publish(value)) return kSchedulerHeader;
    if (lines.is(kScheduleSourceHeader) && !may_read_subject(*rights, value))
      return kScheduleSourceHeader;
    if (lines.is(kExpectedSubjectHeader) && !rights->may_publish(value) &&
        !may_read_subject(*rights, value))
      return kExpectedSubjectHeader;
    has_source |= lines.is(kScheduleSourceHeader);
    if (lines.is(kScheduleHeader) && rights->bounds_replies() &&
        !std::exchange(schedule, value).empty())
      return kScheduleHeader;  // a second one would hide the first
  }
  if (!schedule.empty() && outlasts_rights(schedule, has_source)) return kScheduleHeader;
  return {};
}

bool Endpoint::refuse_as_sender(const proto::Message& message) {
  if (has_sender_rules_ == 0) return false;
  if (!message.reply.empty() && !may_reply_to(message.reply)) {
    count_violation(message.reply);
    refuse_publish(message, false);
    return true;
  }
  const std::string_view header = forbidden_header(message.headers());
  if (header.empty()) return false;
  count_violation(message.subject);
  refuse_header(message, header);
  return true;
}

HeldMessage Endpoint::with_sender(const proto::Message& message, const net::SlabRef& slab) {
  if (const std::optional<std::string> headers = sender_headers(message.headers()))
    return reactor_.delivery().with_headers(message, slab, *headers);
  return {message, slab.share()};
}

bool Endpoint::add_requester(std::string& headers, std::string_view subject,
                             std::string_view permitted) const {
  const PermissionSet* const rights = bounded_rights();
  if (rights == nullptr) return false;
  const std::string value = requester_of(subject, permitted, identity(), *rights);
  if (!value.empty()) proto::replace_headers(headers, proto::kRequesterHeader, value);
  if (!needs_permit(subject)) return !value.empty();
  const DomainPrefix& domain = reactor_.delivery().domain();
  const std::string judged =
      domain.covers(permitted) ? domain.resolved(permitted) : std::string(permitted);
  proto::replace_headers(headers, proto::kPermitHeader, broker_.permits.issue(this, judged));
  return true;
}

HeldMessage Endpoint::with_requester(const proto::Message& message, const net::SlabRef& slab) {
  Delivery& delivery = reactor_.delivery();
  if (has_sender_rules_ != 0 && message.subject.starts_with("$JS.")) {
    const std::string subject = delivery.domain().covers(message.subject) && !is_leaf()
                                    ? delivery.domain().resolved(message.subject)
                                    : std::string(message.subject);
    if (std::string headers(message.headers()); add_requester(headers, subject, subject))
      return delivery.with_headers(message, slab, headers);
  }
  return {message, slab.share()};
}

bool Endpoint::publish_inspected(const proto::Message& given, const net::SlabRef& given_slab,
                                 bool by_wire) {
  if (has_sender_rules_ == 0 && !account_->guards_senders())
    return publish_traced(given, given_slab);
  if (refuse_as_sender(given)) return true;
  // MQTT has written the header before it stored the message, which may be one of an earlier user of the session.
  const auto [message, slab] = way_.protocol == Protocol::mqtt
                                   ? HeldMessage{given, given_slab.share()}
                                   : with_sender(given, given_slab);
  if (message.header_size > 0 && publish_traced(message, slab)) return true;
  const HeldMessage* const other = mapped(message, slab);
  const HeldMessage named = other == nullptr ? with_requester(message, slab)
                                             : with_requester(other->message, other->slab);
  if (const Refusal refusal = judge(named.message, by_wire); refusal != Refusal::none) {
    refuse_publish(named.message, refusal == Refusal::no_right);
    return true;
  }
  accept_publish();
  reactor_.delivery().publish(*this, named.message, named.slab);
  return true;
}

}  // namespace pipit

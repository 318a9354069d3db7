#include "server/broker/message_sender.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/api_subjects.h"
#include "protocol/ascii.h"
#include "protocol/errors.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/jetstream/ack_subject.h"
#include "protocol/jetstream/bucket_subjects.h"
#include "protocol/jetstream/expected_id.h"
#include "protocol/jetstream/outbox_batch.h"
#include "protocol/limits.h"
#include "protocol/permit.h"
#include "protocol/sender_headers.h"
#include "protocol/subject_bytes.h"
#include "protocol/utf8.h"
#include "server/accounts/bounded_requests.h"
#include "server/accounts/sender_settings.h"
#include "server/broker/api_destinations.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/broker/reserved_names.h"
#include "server/broker/trace/trace_request.h"
#include "transport/loop.h"

namespace pipit {
namespace {

constexpr std::string_view kRollupHeader = "Nats-Rollup", kScheduleHeader = "Nats-Schedule",
                           kScheduleTargetHeader = "Nats-Schedule-Target";
// A stream deletes the messages on the subject of the first, and copies the last message on that of the second.
constexpr std::string_view kSchedulerHeader = "Nats-Scheduler",
                           kScheduleSourceHeader = "Nats-Schedule-Source";
// A stream's error for this header reveals the last sequence of the subject that it names.
constexpr std::string_view kExpectedSubjectHeader = "Nats-Expected-Last-Subject-Sequence-Subject";
// An outbox reads from this header which of its messages the hub has, and would not send those again.
constexpr std::string_view kOutboxMarkHeader = "Pipit-Outbox";

// A consumer's delivery adds a deliver subject and an acknowledgement subject, and still has to cross a leaf link.
constexpr size_t kMaxVisitorNames = proto::kMaxLeafLine - 1024;
// A responder's line also holds two sizes. The server closes a responder whose line exceeds max_control_line.
constexpr size_t kResponseSizes = 2 * (1 + proto::kMaxSizeDigits);

// True if `line`, a version line with a status, has three digits, and then at most a description in printable ASCII.
bool is_portable_status(std::string_view line) {
  constexpr size_t kCodeSize = 3;
  const std::string_view status = line.substr(line.find(' ') + 1);
  return status.size() >= kCodeSize &&
         std::ranges::all_of(status.substr(0, kCodeSize), proto::is_digit) &&
         (status.size() == kCodeSize || status[kCodeSize] == ' ') &&
         std::ranges::all_of(status, [](char c) { return c >= ' ' && c < '\x7f'; });
}

void remove_unportable_status(std::string& block) {
  const std::string_view line = std::string_view(block).substr(0, block.find('\r'));
  if (const size_t space = line.find(' '); space != line.npos && !is_portable_status(line))
    block.erase(space, line.size() - space);
}

// Writes the sender's permit for `subject` into the header `name`. False: it needs none.
bool add_permit(const MessageSender& sender, std::string& headers, std::string_view name,
                std::string_view subject) {
  proto::Permit::Rate rate = sender.publisher->publish_rate();
  const bool has_right = sender.rights != nullptr && sender.rights->bounds_replies();
  if (!has_right && !rate.any()) return false;
  // JetStream would not find the permit behind an empty line, or in a block without a version.
  if (!headers.empty() && !proto::is_header_block(headers))
    headers = proto::block_of_lines(headers, [](const proto::LenientHeaders&) { return true; });
  proto::replace_headers(
      headers, name,
      has_right ? sender.reactor.broker().permits.issue(sender.publisher, subject, std::move(rate))
                : permit_of_rate(headers, name, std::move(rate)));
  return true;
}

}  // namespace

SenderRules MessageSender::renew_rules(SenderSettings own, bool is_closing) const {
  Broker& broker = reactor.broker();
  const Options& options = reactor.settings().options;
  if (has_reply_list() && !is_closing)
    broker.permits.set_rights(publisher, account.name, identity, rights->shared_from_this());
  else if (rules.any != 0)
    broker.permits.remove(publisher);
  SenderRules now;
  now.is_restricted = rights != nullptr && rights->restricts_publish();
  now.is_confined = rights != nullptr && rights->is_confined();
  now.is_named = own.is_named || port_names_senders(options, way);
  now.drops_sender = now.is_named || own.is_visitor;
  const bool becomes_visitor = now.is_named || has_reply_list();
  now.any = becomes_visitor || publisher->publish_rate().any() ? 1 : 0;
  // A visitor may log in as a leaf node unless these have users of their own.
  const bool trusts_leaves = options.leafnodes.trust_sender_header || options.leafnodes.rooms;
  now.is_trusted = own.is_trusted || (is_leaf() && trusts_leaves && !becomes_visitor);
  // Only the answer of on_login shows that the program uses the header.
  if ((own.is_named || own.is_trusted) && options.on_login != nullptr && !account.guards_senders())
    broker.accounts.guard_senders_of(account);
  return now;
}

// The errors are permissions violations, because some clients close their connection for good after any other.
std::string MessageSender::unreadable_error(const proto::Message& message) const {
  const auto in_subject = [&message](const char* cause) {
    return proto::err::publish_violation(message.subject) + ": the subject " + cause;
  };
  const auto in_reply = [&message](const char* cause) {
    return proto::err::reply_violation(message.reply) + ": the reply subject " + cause;
  };
  if (proto::has_carriage_return(message.subject)) return in_subject("contains a carriage return");
  if (proto::has_carriage_return(message.reply)) return in_reply("contains a carriage return");
  if (!is_visitor()) return {};
  if (!proto::is_portable_subject(message.subject) || !proto::is_portable_subject(message.to))
    return in_subject("contains a control character or invalid UTF-8");
  if (!proto::is_portable_reply(message.reply))
    return in_reply("contains a control character, a space or invalid UTF-8");
  if (!message.to.empty()) return {};  // a link passes on a stored message
  if (!message.reply.empty() &&
      message.reply.size() + kResponseSizes > reactor.settings().options.max_control_line)
    return in_reply("is too long for a response within max_control_line");
  if (message.subject.size() + message.reply.size() > kMaxVisitorNames)
    return in_subject("exceeds 63 KiB");
  return {};
}

[[gnu::cold]] std::string MessageSender::name_error(const proto::Message& message) const {
  std::string error = unreadable_error(message);
  if (error.empty() && rules.is_confined &&
      (is_leaf() || !has_reserved_name(message.subject, message.reply)))
    error = destination_error(*this, message);
  return error.empty() ? reserved_name_error(message.subject, message.reply) : error;
}

bool MessageSender::may_reply_as_visitor(std::string_view subject) const {
  // A hub lets a marked batch from any link bypass `allow_batched`. A leaf node's batches may come from its outbox.
  if (is_visitor() && !is_leaf() && js::is_outbox_batch(subject)) return false;
  return !has_reply_list() || rights->may_reply_to(subject);
}

bool MessageSender::may_reply_to(std::string_view subject) const {
  if (!rules.is_confined) return may_reply_as_visitor(subject);
  if (!publisher->rights().reads_inboxes_like(subject) && !rights->may_reply_to(subject))
    return is_leaf() ? proto::is_reply_of_server(subject)
                     : publisher->rights().may_answer(subject, reactor);
  // A response is mapped like any publish, and permissions apply to the result.
  const Mappings* const mappings = account.mappings();
  return mappings == nullptr ||
         std::ranges::all_of(mappings->targets_of(subject),
                             [this](const std::string& to) { return rights->may_reply_to(to); });
}

bool MessageSender::forbids(const proto::LenientHeaders& line, std::string_view subject) const {
  const std::string_view value = line.value();
  if (value.empty() || value == TraceRequest::kDisabled) return false;
  // Other streams allow rollups only if their operator has chosen so.
  if (line.is(kRollupHeader))
    return proto::lowered(value) == "all" && js::is_bucket_subject(subject);
  if (line.is(kScheduleSourceHeader)) return !rights->may_read(value);
  return std::ranges::any_of(proto::kDestinationHeaders,
                             [&line](std::string_view name) { return line.is(name); }) &&
         !may_reply_to(value);
}

std::string_view MessageSender::forbidden_destination(const proto::Message& message) const {
  if (!message.reply.empty() && !may_reply_to(message.reply)) return message.reply;
  if (message.header_size == 0 || !proto::may_affect_other_subjects(message.headers())) return {};
  for (proto::LenientHeaders lines(message.headers()); lines.next();)
    if (forbids(lines, message.subject)) return lines.line();
  return {};
}

std::optional<std::string> MessageSender::rewrite_headers(std::string_view headers) const {
  const bool drops_sender = !rules.is_trusted && (rules.drops_sender || account.guards_senders());
  // A leaf node writes this header for its own clients, who would escape their restrictions without it.
  const bool drops_requester = has_reply_list() || (drops_sender && !is_leaf());
  // A service may copy the headers of an MQTT request into its own messages.
  const bool drops_response = rules.is_confined && way.protocol != Protocol::mqtt && !is_leaf() &&
                              headers.find(proto::kMqttResponseHeader) != std::string_view::npos;
  if (!is_visitor() && !drops_response && !(drops_sender && proto::may_name_sender(headers)))
    return std::nullopt;

  bool has_sender = false;
  std::string block = proto::block_of_lines(headers, [&](const proto::LenientHeaders& line) {
    if (is_visitor() && (!proto::is_utf8(line.line()) || line.is(js::kVisitorHeader) ||
                         (!is_leaf() && line.is(kOutboxMarkHeader))))
      return false;
    if (drops_response && line.is(proto::kMqttResponseHeader) && !may_reply_to(line.value()))
      return false;
    const bool is_sender = line.is(proto::kSenderHeader);
    const bool is_requester = line.is(proto::kRequesterHeader) || line.is(proto::kPermitHeader);
    has_sender |= is_sender && !drops_sender;
    return is_sender ? !drops_sender : !(drops_requester && is_requester);
  });
  if (is_visitor()) remove_unportable_status(block);
  if (rules.is_named && !has_sender && !identity.empty())
    proto::append_header(block, proto::kSenderHeader, identity);
  if (is_visitor() && js::mentions_expected_id(block))
    proto::append_header(block, js::kVisitorHeader, "1");
  if (block == proto::kHeaderBegin) block.clear();
  if (block == headers) return std::nullopt;
  return block;
}

std::string_view MessageSender::forbidden_header(const proto::Message& message) const {
  if (!is_visitor()) return {};
  const std::string_view headers = message.headers();
  // A leaf node also sends stored messages. The link to the cluster distinguishes those from publishes.
  if (const auto& reaches_cluster = reactor.broker().reaches_cluster;
      js::mentions_expected_id(headers) && !is_leaf() && reaches_cluster &&
      reaches_cluster(*publisher, message.subject))
    return js::kExpectedIdHeader;
  const auto may_choose = [this](std::string_view name, std::string_view subject) {
    return may_reply_as_visitor(subject) ||
           (name == kScheduleTargetHeader && has_reply_list() && rights->may_schedule_for(subject));
  };
  for (proto::LenientHeaders lines(headers); lines.next();) {
    const std::string_view value = lines.value();
    if (value.empty()) continue;
    if (lines.is(kRollupHeader) && proto::lowered(value) == "all") return kRollupHeader;
    for (const std::string_view name : proto::kDestinationHeaders)
      if (lines.is(name) && (!proto::is_portable_subject(value) || !may_choose(name, value)))
        return name;
    if (rights == nullptr) continue;
    if (lines.is(kSchedulerHeader) && !rights->may_publish(value)) return kSchedulerHeader;
    if (lines.is(kScheduleSourceHeader) && !rights->may_read(value)) return kScheduleSourceHeader;
    if (lines.is(kExpectedSubjectHeader) && !rights->may_publish(value) && !rights->may_read(value))
      return kExpectedSubjectHeader;
  }
  return {};
}

HeldMessage MessageSender::with_sender(const proto::Message& message,
                                       const net::SlabRef& slab) const {
  if (const std::optional<std::string> headers = rewrite_headers(message.headers()))
    return reactor.delivery().with_headers(message, slab, *headers);
  return {message, slab.share()};
}

bool MessageSender::add_requester(std::string& headers, std::string_view subject,
                                  std::string_view permitted) const {
  const std::string value =
      has_reply_list() ? requester_of(subject, permitted, identity, *rights) : std::string();
  if (!value.empty()) proto::replace_headers(headers, proto::kRequesterHeader, value);
  if (rules.any == 0 || !needs_permit(subject)) return !value.empty();
  const DomainPrefix& domain = reactor.delivery().domain();
  const std::string resolved =
      domain.covers(permitted) ? domain.resolved(permitted) : std::string(permitted);
  return add_permit(*this, headers, proto::kPermitHeader, resolved);
}

HeldMessage MessageSender::with_requester(const proto::Message& message,
                                          const net::SlabRef& slab) const {
  Delivery& delivery = reactor.delivery();
  // A rate matters only for an acknowledgement that asks for messages.
  const bool is_plain_ack = !has_reply_list() && message.subject.starts_with(js::kAckPrefix) &&
                            js::read_ack(message.body()).kind != js::AckKind::next;
  if (rules.any != 0 && message.subject.starts_with("$JS.") && !is_plain_ack) {
    const std::string subject = delivery.domain().covers(message.subject) && !is_leaf()
                                    ? delivery.domain().resolved(message.subject)
                                    : std::string(message.subject);
    if (std::string headers(message.headers()); add_requester(headers, subject, subject))
      return delivery.with_headers(message, slab, headers);
  }
  const bool may_be_schedule =
      has_reply_list() ||
      (rules.any != 0 && message.headers().find(kScheduleHeader) != std::string_view::npos);
  if (message.header_size > 0 && may_be_schedule &&
      is_lasting_schedule(message.headers(), net::Loop::unix_ns()))
    if (std::string headers(message.headers());
        add_permit(*this, headers, proto::kSchedulePermitHeader, message.subject))
      return delivery.with_headers(message, slab, headers);
  return {message, slab.share()};
}

}  // namespace pipit

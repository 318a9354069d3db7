#include "server/parts/leaf/link_confinement.h"

#include <string>
#include <string_view>

#include "protocol/api_subjects.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "protocol/reserved_tokens.h"
#include "protocol/sender_headers.h"
#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/domain_prefix.h"
#include "server/broker/imports/reply_map.h"
#include "server/broker/reactor.h"

namespace pipit {
namespace {

bool has_literal_second_token(std::string_view pattern) {
  return proto::literal_prefix(pattern).size() > pattern.find('.') + 1;
}

bool link_may_choose(const MessageSender& link, const LinkResponses* responses,
                     std::string_view destination) {
  return link.may_reply_to(destination) ||
         (responses != nullptr && responses->awaits(destination, link.reactor.now_ns()));
}

// A mirror, a source or a client has asked for what arrives on such a subject, so it gets stored messages as they are.
bool is_of_reader(std::string_view subject) {
  return proto::is_inbox(subject) || proto::is_reply_of_server(subject);
}

bool may_have_destination_header(const proto::Message& message) {
  return message.header_size > 0 && proto::may_affect_other_subjects(message.headers());
}

bool is_forbidden_header(const MessageSender& link, const LinkResponses* responses,
                         const proto::LenientHeaders& line, std::string_view subject) {
  // A reader answers this header of a heartbeat.
  return (!is_of_reader(subject) || line.is(proto::kStalledHeader)) &&
         link.forbids(line, subject) &&
         (responses == nullptr || !responses->awaits(line.value(), link.reactor.now_ns()));
}

}  // namespace

bool hides_reply(const PermissionSet* rights, std::string_view subject,
                 const SubscriptionRecord& sub, const Delivery& delivery) {
  if (rights == nullptr || !rights->restricts_subscribe()) return false;
  const bool is_of_import = subject.starts_with(ReplyMap::kPrefix);
  // The link learns the second token of this server's own reply subjects from each request that it gets.
  if (is_of_import && delivery.is_own_reply(subject)) return true;
  if ((is_of_import || proto::is_usual_inbox(subject)) && !has_literal_second_token(sub.subject()))
    return true;
  return rights->hides_inbox(subject, sub.subject(), sub.queue());
}

bool poses_as_forbidden_subject(const MessageSender& link, const proto::Message& delivered) {
  return !delivered.to.empty() && !is_of_reader(delivered.to) &&
         !link.rights->may_publish(delivered.subject);
}

bool evades_deny_rule(const MessageSender& link, std::string_view sent, std::string_view mapped) {
  constexpr std::string_view kApi = "$JS.API.";
  if (mapped != sent && link.rights->excepts_from_publish(mapped)) return true;
  const DomainPrefix& domain = link.reactor.delivery().domain();
  if (domain.covers(mapped)) return link.rights->excepts_from_publish(domain.resolved(mapped));
  if (!mapped.starts_with(kApi)) return false;
  const std::string& name = link.reactor.broker().options.jetstream.domain;
  return !name.empty() && link.rights->excepts_from_publish(
                              "$JS." + name + ".API." + std::string(mapped.substr(kApi.size())));
}

bool names_forbidden_destination(const MessageSender& link, const LinkResponses* responses,
                                 const proto::Message& message) {
  if (!message.reply.empty() && !link_may_choose(link, responses, message.reply)) return true;
  if (!may_have_destination_header(message)) return false;
  for (proto::LenientHeaders lines(message.headers()); lines.next();)
    if (is_forbidden_header(link, responses, lines, message.subject)) return true;
  return false;
}

HeldMessage without_forbidden_destinations(const MessageSender& link,
                                           const LinkResponses* responses, proto::Message message,
                                           const net::SlabRef& slab) {
  if (!link_may_choose(link, responses, message.reply)) message.reply = {};
  if (!may_have_destination_header(message)) return {message, slab.share()};
  std::string headers =
      proto::block_of_lines(message.headers(), [&](const proto::LenientHeaders& line) {
        return !is_forbidden_header(link, responses, line, message.subject);
      });
  if (headers == proto::kHeaderBegin) headers.clear();
  return link.reactor.delivery().with_headers(message, slab, headers);
}

}  // namespace pipit

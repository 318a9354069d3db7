#include "server/broker/api_destinations.h"

#include <string>
#include <string_view>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/errors.h"
#include "protocol/json_reader.h"
#include "protocol/json_syntax.h"
#include "protocol/json_writer.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "protocol/subject_transform.h"
#include "server/accounts/account.h"
#include "server/accounts/bounded_requests.h"
#include "server/accounts/mapping.h"
#include "server/broker/endpoint.h"
#include "server/broker/message_sender.h"
#include "server/broker/reactor.h"
#include "server/broker/reserved_names.h"

namespace pipit {
namespace {

// Judges every destination as it is read, so it does not matter which of several equal members JetStream would use.
struct DestinationSearch {
  const MessageSender* sender;
  std::string forbidden;
  bool has_republish_destination = false;

  void check(std::string pattern) {
    if (pattern.empty() || !forbidden.empty()) return;
    if (!(proto::has_wildcard(pattern) ? sender->rights->may_reply_to_all(pattern)
                                       : sender->may_reply_to(pattern)))
      forbidden = std::move(pattern);
  }
};

using DestinationField = proto::JsonField<DestinationSearch>;

void read_delivery_destination(proto::JsonReader& json, DestinationSearch& search) {
  std::string subject;
  json.read(subject);
  search.check(std::move(subject));
}

void read_republish_destination(proto::JsonReader& json, DestinationSearch& search) {
  std::string destination;
  json.read(destination);
  search.has_republish_destination = true;
  search.check(proto::pattern_of_results(destination));
}

void read_republish(proto::JsonReader& json, DestinationSearch& search) {
  static constexpr DestinationField kFields[] = {{"dest", &read_republish_destination}};
  search.has_republish_destination = json.is_null();
  json.read(search, {"RePublish", kFields});
  if (!search.has_republish_destination) search.check(proto::pattern_of_results({}));
}

void read_api_config(proto::JsonReader& json, DestinationSearch& search) {
  static constexpr DestinationField kFields[] = {{"deliver_subject", &read_delivery_destination},
                                                 {"republish", &read_republish}};
  json.read(search, {"Config", kFields});
}

// Returns an empty string if the request has no forbidden destination. JetStream rejects a body with a syntax error.
std::string forbidden_in_request(const MessageSender& sender, const proto::Message& request) {
  static constexpr DestinationField kFields[] = {{"deliver_subject", &read_delivery_destination},
                                                 {"republish", &read_republish},
                                                 {"config", &read_api_config}};
  if (!may_name_destinations(request.subject)) return {};
  DestinationSearch search{&sender, {}};
  // JetStream merges consecutive values.
  for (std::string_view rest = request.body();;) {
    const proto::JsonScan scan = proto::scan_json(rest);
    if (scan.end != proto::JsonScan::End::value) return std::move(search.forbidden);
    proto::JsonReader(rest.substr(0, scan.size), false).read(search, {"Request", kFields});
    rest.remove_prefix(scan.size);
  }
}

// Names the forbidden result of a mapping only to a sender that may choose `destination` itself.
std::string remedy_for_destination(const MessageSender& sender, std::string_view destination) {
  const Mappings* const mappings = sender.account.mappings();
  if (mappings == nullptr || proto::has_wildcard(destination) ||
      !sender.rights->may_reply_to(destination))
    return kDestinationRemedy;
  for (const std::string& target : mappings->targets_of(destination))
    if (!sender.rights->may_reply_to(target))
      return ", which a mapping changes to " + proto::quoted(proto::abridged(target)) +
             kDestinationRemedy;
  return kDestinationRemedy;
}

std::string error_for_destination(const MessageSender& sender, std::string_view subject,
                                  std::string_view destination) {
  return proto::err::publish_violation(subject) + " with the destination " +
         proto::quoted(proto::abridged(destination)) + remedy_for_destination(sender, destination);
}

}  // namespace

bool refuse_api_destination(Endpoint& publisher, const proto::Message& request) {
  const MessageSender sender = publisher.sender();
  if (!sender.rules.is_confined) return false;
  const std::string forbidden = forbidden_in_request(sender, request);
  if (forbidden.empty()) return false;
  // Clients wait for the reply in spite of the error.
  constexpr int kForbidden = 403;
  constexpr int kBadRequest = 10003;
  std::string answer;
  proto::JsonWriter json(answer);
  json.begin_object().key("error").begin_object();
  json.field("code", kForbidden).field("err_code", kBadRequest);
  json.field("description", error_for_destination(sender, request.subject, forbidden));
  json.end_object().end_object();
  const std::string reply(request.reply);
  Reactor& reactor = publisher.reactor();
  reactor.counters().forbidden.add(forbidden, publisher.account().name, reactor.now_ns());
  publisher.refuse_publish(request, false);
  if (!reply.empty()) publisher.served().send_answer(reply, answer);
  return true;
}

std::string destination_error(const MessageSender& sender, const proto::Message& message) {
  const std::string_view found = sender.forbidden_destination(message);
  if (found.empty()) {
    const std::string forbidden = forbidden_in_request(sender, message);
    return forbidden.empty() ? forbidden
                             : error_for_destination(sender, message.subject, forbidden);
  }
  if (found == message.reply)
    return proto::err::reply_violation(found) + remedy_for_destination(sender, found);
  const std::string line = proto::lowered(found);
  const char* remedy = kDestinationRemedy;
  if (line.starts_with("nats-rollup")) remedy = ": purge the bucket's stream instead";
  if (line.starts_with("nats-schedule-source")) remedy = ": allow the user to subscribe to it";
  return proto::err::publish_violation(message.subject) + " with the header " +
         proto::quoted(proto::abridged(found)) + remedy;
}

}  // namespace pipit

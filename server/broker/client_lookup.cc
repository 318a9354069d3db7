#include "server/broker/client_lookup.h"

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/json_writer.h"
#include "server/accounts/permission_set.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "transport/platform/clock.h"

namespace pipit {
namespace {

void write_subjects(proto::JsonWriter& json, std::string_view name,
                    const SubjectPermissions& subjects) {
  json.key(name).begin_object();
  for (const auto& [kind, list] :
       {std::pair{"allow", &subjects.allow}, std::pair{"deny", &subjects.deny}}) {
    if (list->empty()) continue;
    json.key(kind).begin_array();
    for (const std::string& subject : *list) json.value(subject);
    json.end_array();
  }
  json.end_object();
}

}  // namespace

void with_client(Broker& broker, uint64_t cid, std::function<std::string(Endpoint&)> act,
                 std::function<void(std::optional<std::string>)> then) {
  // Only the reactor that has the client writes the result.
  const auto result = std::make_shared<std::optional<std::string>>();
  const auto search = [cid, result, act = std::move(act)](Reactor& reactor) {
    Endpoint* client = reactor.find_client(cid);
    if (client == nullptr) client = reactor.find_link(cid);
    if (client != nullptr) *result = act(*client);
  };
  broker.reactors[0]->visit_all(search,
                                [result, then = std::move(then)] { then(std::move(*result)); });
}

std::string user_json(const Broker& broker, const Endpoint& client) {
  const ConnectionSnapshot seen = client.snapshot(false);
  const ClientDetails& details = client.details();
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object().field("user", seen.user).field("account", seen.account);
  json.field("account_name", broker.name_tag(seen.account));
  if (const std::string_view name = details.jwt_user_name(); !name.empty())
    json.field("user_name", name);
  if (const PermissionSet* const rights = client.rights().get()) {
    const Permissions may = rights->permissions();
    json.key("permissions").begin_object();
    write_subjects(json, "publish", may.publish);
    write_subjects(json, "subscribe", may.subscribe);
    if (may.max_responses != 0) {
      json.key("responses").begin_object().field("max", may.max_responses);
      json.field("ttl", may.responses_expire_ns).end_object();
    }
    json.end_object();
  }
  const int64_t left_ns = details.expires_ns == 0 ? 0 : details.expires_ns - net::unix_clock_ns();
  if (left_ns > 0) json.field("expires", left_ns / kNsPerSecond * kNsPerSecond);
  json.end_object();
  return text;
}

}  // namespace pipit

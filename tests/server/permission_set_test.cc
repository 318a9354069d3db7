// Proves that PermissionSet decides as a naive reading of the rules does: random rules and subjects
// over few tokens, so that they meet often, queues included.
#include "server/accounts/permission_set.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "protocol/sender_headers.h"
#include "protocol/subject.h"
#include "server/accounts/access.h"
#include "server/accounts/permission_cache.h"

namespace permission_set_test {

using namespace pipit;

namespace {

using Random = std::mt19937;
using Rules = std::vector<std::string>;

std::string pick(Random& random, std::initializer_list<const char*> of) {
  return *(of.begin() + random() % of.size());
}

std::string pattern(Random& random) {
  std::string text = pick(random, {"a", "b", "*", "*", "c", ">"});
  while (text.back() != '>' && random() % 3 != 0) text += "." + pick(random, {"a", "b", "*", ">"});
  return text;
}
std::string literal(Random& random) {
  std::string text = pick(random, {"a", "b", "c"});
  while (random() % 3 != 0) text += "." + pick(random, {"a", "b"});
  return text;
}
std::string queue(Random& random) { return pick(random, {"q", "v.1", "v.2"}); }

Rules rules(Random& random, bool with_queues) {
  Rules list(random() % 4);
  for (std::string& rule : list) {
    rule = pattern(random);
    if (with_queues && random() % 2 == 0) rule += " " + pick(random, {"q", "v.1", "v.*", ">"});
  }
  return list;
}

// Those that cover `subject`, as what stands behind their blank.
template <class Covers>
Rules queues_of(const Rules& list, const std::string& subject, const Covers& covers) {
  Rules found;
  for (const std::string& rule : list) {
    const size_t blank = rule.find(' ');
    if (covers(subject, rule.substr(0, blank)))
      found.push_back(blank == rule.npos ? "" : rule.substr(blank + 1));
  }
  return found;
}

bool has(const Rules& list, const std::string& text) {
  return std::ranges::find(list, text) != list.end();
}
bool names(const Rules& queues, const std::string& queue) {
  return std::ranges::any_of(queues, [&](const std::string& rule) {
    return !rule.empty() && (rule == queue || proto::is_subset(queue, rule));
  });
}

bool naive_denied(const Rules& deny, const std::string& subject, const std::string& queue) {
  const Rules found = queues_of(deny, subject, proto::is_subset);
  return has(found, "") || (!queue.empty() && names(found, queue));
}

bool naive_subscribe(const SubjectPermissions& of, const std::string& subject,
                     const std::string& queue) {
  if (!of.allow.empty()) {
    const Rules found = queues_of(of.allow, subject, proto::is_subset);
    const bool queued = std::ranges::any_of(found, [](const auto& rule) { return !rule.empty(); });
    if (!queue.empty() && queued ? !names(found, queue) : !has(found, "")) return false;
  }
  return !naive_denied(of.deny, subject, queue);
}

bool naive_publish(const Permissions& of, const std::string& subject) {
  const auto matches = [&](const std::string& rule) { return proto::matches(rule, subject); };
  const bool allowed = of.publish.allow.empty() ? of.max_responses == 0
                                                : std::ranges::any_of(of.publish.allow, matches);
  return allowed && std::ranges::none_of(of.publish.deny, matches);
}

}  // namespace

TEST_CASE("a client's deny rule covers the MQTT copies of its subjects, and a link's does not") {
  const Permissions rules{.publish = {.deny = {"doors.>"}},
                          .subscribe = {.deny = {"doors.>", "jobs q"}}};
  const PermissionSet client(rules), link(rules, false, PermissionSet::Holder::link);
  for (const std::string copy :
       {"$MQTT.msgs.", "$MQTT.rmsgs.", "$MQTT.stream.S.", "$MQTT.outbox.S."}) {
    CHECK_FALSE(client.may_publish(copy + "doors.open"));
    CHECK_FALSE(client.may_subscribe(copy + "doors.*", {}));
    CHECK_FALSE(client.may_receive(copy + "doors.open", {}));
    CHECK_FALSE(client.may_receive(copy + "jobs", "q"));
    CHECK(client.may_read(copy + "jobs"));
    CHECK(client.may_publish(copy + "lamps.doors.on"));
    CHECK(client.may_subscribe(copy + ">", {}));
    CHECK(client.overlaps_deny(copy + "*.open", {}));
    CHECK_FALSE(client.overlaps_deny(copy + "lamps.>", {}));
    CHECK(link.may_publish(copy + "doors.open"));
    CHECK(link.may_read(copy + "doors.open"));
  }
  CHECK(client.may_publish("$MQTT.stream.doors.open"));
  CHECK(client.overlaps_deny("*.msgs.>", {}));
  CHECK(client.permissions() == rules);
  CHECK_FALSE(
      PermissionSet({.publish = {.allow = {"doors.>"}}}).may_publish("$MQTT.msgs.doors.open"));
}

TEST_CASE("a client with a deny rule receives only copies under $MQTT") {
  const Permissions rules{.subscribe = {.deny = {"doors.>"}}};
  const PermissionSet client(rules), link(rules, false, PermissionSet::Holder::link);
  const PermissionSet publisher({.publish = {.deny = {"doors.>"}}});
  for (const char* const subject : {"$MQTT.sess.abc", "$MQTT.qos2.in.abc.1", "$MQTT.stream.S",
                                    "$MQTT.msgs.$MQTT.share.abc.doors.open"}) {
    CHECK_FALSE(client.may_receive(subject, {}));
    CHECK(link.may_receive(subject, {}));
    CHECK(publisher.may_receive(subject, {}));
  }
  CHECK(client.may_subscribe("$MQTT.>", {}));
  CHECK(client.overlaps_deny("$MQTT.sess.>", {}));

  const PermissionSet listed({.subscribe = {{"$MQTT.>", "lamps.>", "jobs q"}, {"doors.>"}}});
  CHECK(listed.may_receive("$MQTT.rmsgs.lamps.on", {}));
  CHECK(listed.may_receive("$MQTT.rmsgs.jobs", "q"));
  CHECK_FALSE(listed.may_receive("$MQTT.rmsgs.jobs", {}));
  CHECK_FALSE(listed.may_receive("$MQTT.rmsgs.safe.code", {}));
  CHECK(
      PermissionSet({.subscribe = {.allow = {"$MQTT.rmsgs.>"}}}).may_read("$MQTT.rmsgs.safe.code"));
}

TEST_CASE("the server and JetStream agree on the default reply subjects of a visitor") {
  const auto allowed_of = [](SubjectPermissions subscribe) {
    const PermissionSet rights(
        {.subscribe = std::move(subscribe), .reply = {std::string(kReadableInboxes)}});
    const std::string headers = "NATS/1.0\r\nPipit-Requester: " +
                                proto::BoundedUser::header_value_of("ann", 1, rights.reply()) +
                                "\r\n\r\n";
    const proto::BoundedUser user = proto::BoundedUser::of(headers).value_or(proto::BoundedUser());
    std::string allowed;
    for (const char* const subject :
         {"_INBOX.ann.1", "_INBOX.ben.1", "_INBOX_a.ann.1", "_INBOX..1", "doors.ann.1"}) {
      CHECK(user.may_send_to(subject) == rights.may_reply_to(subject));
      allowed += rights.may_reply_to(subject) ? '1' : '0';
    }
    return allowed;
  };
  CHECK(allowed_of({}) == "11100");
  CHECK(allowed_of({.allow = {"doors.>"}}) == "00000");
  CHECK(allowed_of({.allow = {"_INBOX.ann.>", "doors.>"}}) == "10000");
  CHECK(allowed_of({.allow = {"_INBOX_a.>", "_INBOX.> workers"}}) == "00100");
  CHECK(allowed_of({.allow = {"*.ann.>"}}) == "10100");
  CHECK(allowed_of({.allow = {">"}, .deny = {"*.ben.*", "_INBOX.ann.> workers"}}) == "10100");
  CHECK(allowed_of({.deny = {"_INBOX.>"}}) == "00100");
  CHECK(allowed_of({.deny = {">"}}) == "00000");
}

TEST_CASE("rights agree with a naive reading of the rules") {
  Random random(7);
  PermissionCache verdicts;
  for (int round = 0; round < 3000; ++round) {
    Permissions of;
    of.publish = {rules(random, false), rules(random, false)};
    of.subscribe = {rules(random, true), rules(random, true)};
    of.max_responses = random() % 4 == 0 ? 1 : 0;
    const PermissionSet rights(of);
    std::string text;
    for (const Rules* list :
         {&of.publish.allow, &of.publish.deny, &of.subscribe.allow, &of.subscribe.deny}) {
      for (const std::string& rule : *list) text += rule + ", ";
      text += "| ";
    }
    CAPTURE(text);
    for (int i = 0; i < 12; ++i) {
      const std::string to = literal(random);
      CAPTURE(to);
      CHECK(rights.may_publish(to) == naive_publish(of, to));
      CHECK(verdicts.allowed(rights, to) == naive_publish(of, to));
      const std::string wanted = random() % 2 == 0 ? pattern(random) : literal(random);
      const std::string group = random() % 2 == 0 ? queue(random) : "";
      CAPTURE(wanted);
      CAPTURE(group);
      const bool may = naive_subscribe(of.subscribe, wanted, group);
      CHECK(rights.may_subscribe(wanted, group) == may);
      // Whatever reaches a subscription that was allowed is no subject that is denied.
      const std::string sent = literal(random);
      CAPTURE(sent);
      if (!may || !proto::matches(wanted, sent)) continue;
      const bool denied = naive_denied(of.subscribe.deny, sent, group);
      CHECK(rights.may_receive(sent, group) == !denied);
      if (denied) CHECK(rights.overlaps_deny(wanted, group));
    }
    // The next rights lie where these did, and are others to `verdicts`.
  }
}

// A token of 1 MiB has room for as many. Were each rule put among those before it, this would take a quarter of an
// hour under AddressSanitizer.
TEST_CASE("any number of rules becomes rights in no time") {
  constexpr int kRules = 60'000;
  Permissions of;
  for (int i = kRules; i > 0; --i) of.publish.allow.push_back("a." + std::to_string(i));
  const PermissionSet rights(of);
  CHECK(rights.may_publish("a.1"));
  CHECK(rights.may_publish("a.59999"));
  CHECK_FALSE(rights.may_publish("a.60001"));
}

TEST_CASE("subjects that are none match no rule") {
  Permissions of;
  of.publish.allow = {">"};
  const PermissionSet rights(of);
  for (const char* subject : {"", ".", "a.", ".a", "a..b"})
    CHECK_FALSE(rights.may_publish(subject));
  CHECK(rights.may_publish("a"));
  CHECK(is_valid_rule("a.>", false));
  CHECK(is_valid_rule(" a.*  q ", true));
  for (const char* rule : {"", " ", "a b", "a..b", ">.a"}) CHECK_FALSE(is_valid_rule(rule, false));
  for (const char* rule : {"", " ", "a b c", "a.. b", "a b..c"})
    CHECK_FALSE(is_valid_rule(rule, true));
}

TEST_CASE("requests may be answered so often, so long, and not those that name JetStream") {
  Permissions of;
  of.max_responses = 2;
  of.responses_expire_ns = 100;
  PermissionCache verdicts;
  Access access(std::make_shared<PermissionSet>(of));
  const auto may = [&](const char* subject, int64_t now) {
    return access.may_publish(subject, verdicts, now);
  };
  CHECK_FALSE(may("r", 0));
  access.delivered("r", verdicts, 0);
  CHECK(may("r", 100));
  CHECK(may("r", 100));
  CHECK_FALSE(may("r", 100));
  access.delivered("r", verdicts, 100);
  CHECK_FALSE(may("r", 201));
  for (const char* reply : {"$JS.API.STREAM.DELETE.S", "$JS.hub.API.STREAM.DELETE.S"}) {
    access.delivered(reply, verdicts, 300);
    CHECK_FALSE(may(reply, 300));
  }
  // As many as come: the oldest are forgotten.
  for (size_t i = 0; i <= Access::kMaxRequests; ++i)
    access.delivered("n." + std::to_string(i), verdicts, 400);
  CHECK_FALSE(may("n.0", 400));
  CHECK(may("n.1", 400));
  // Other rights end them, equal ones do not.
  access.change(std::make_shared<PermissionSet>(of));
  verdicts.clear();
  CHECK(may("n.2", 400));
  access.change(std::make_shared<PermissionSet>([&] {
    of.max_responses = 1;
    return of;
  }()));
  verdicts.clear();
  CHECK_FALSE(may("n.3", 400));
}

TEST_CASE("at the byte limit, the size class with the most bytes loses its oldest request") {
  Permissions of;
  of.max_responses = 1;
  const PermissionSet rights(of);
  ResponsePermissions requests(500);
  const auto reply = [](char letter) { return std::string(100, letter); };
  const std::string longest(130, 'z');
  requests.add("short", rights, 0);
  requests.add(longest, rights, 0);
  for (const char letter : {'a', 'b', 'c', 'd', 'e'}) requests.add(reply(letter), rights, 0);
  CHECK(requests.has("short", 0));
  CHECK(requests.has(longest, 0));
  CHECK_FALSE(requests.has(reply('a'), 0));
  CHECK(requests.take(reply('c'), 0));
  requests.add(reply('f'), rights, 0);  // in the room that the answer has left
  CHECK(requests.has(reply('b'), 0));
  requests.clear();
  for (const char letter : {'g', 'h', 'i', 'j', 'k'}) requests.add(reply(letter), rights, 0);
  CHECK(requests.has(reply('g'), 0));
}

}  // namespace permission_set_test

// Proves what is read of users, accounts and operators from genuine JWTs; templates, times of the day in
// time zones, ranges of addresses; and that nonsense is refused.
#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "server/accounts/tokens/operator_claims.h"
#include "server/parts/tokens/jwt/account_claims.h"
#include "server/parts/tokens/jwt/activation.h"
#include "server/parts/tokens/jwt/claim_accounts.h"
#include "server/parts/tokens/jwt/recent_refusals.h"
#include "server/parts/tokens/jwt/resolver.h"
#include "server/parts/tokens/jwt/user_claims.h"
#include "tests/server/jwt_samples.h"

namespace jwt_claims_test {

using namespace pipit;

namespace {

const char* const kOperatorSeed = "SOAACAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIATA";
const char* const kAccountSeed = "SAAAGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAZS54";
const char* const kUserKey = "UDVEU3DD4KOFECV66VIHWEZOYX4ZKR3WV27L464SIIPOU2IUI3JCYSJF";
const char* const kAccountKey = "ADWUSKGGFDI4FRXK5EBTRECZSVQSSWJHHJOGH6JWG3AUMFFMQ435D6HD";

std::string token_of_account(const std::string& nats) {
  jwt::Claims claims;
  claims.type = jwt::kAccount;
  claims.subject = kAccountKey;
  claims.nats = nats;
  return jwt::encode(claims, nkey::KeyPair::from_seed(kOperatorSeed).value(), 1000);
}

std::string fault_of_account(const std::string& nats) {
  const auto account = jwt::decode_account(token_of_account(nats));
  return account ? "" : account.error().text;
}

jwt::TemplateValues values() {
  return {"joe", "U1", "wren", "A1", {"team:red", "team:blue", "plain"}, {"region:north"}};
}

}  // namespace

TEST_CASE("a genuine user is read" * doctest::skip(!nkey::built())) {
  const Result<jwt::UserClaims> decoded = jwt::decode_user(jwt_samples::kUser);
  REQUIRE(decoded);
  const jwt::UserClaims& user = decoded.value();
  CHECK(user.account() == kAccountKey);
  CHECK(user.terms.publish.allow == std::vector<std::string>{"out.>"});
  CHECK(user.terms.subscribe.deny == std::vector<std::string>{"secret.> q"});
  CHECK(user.terms.responses == jwt::Responses{2, 60 * kNsPerSecond});
  CHECK(user.terms.max_subscriptions == 9);
  CHECK(user.terms.max_payload == -1);
  CHECK(user.terms.connection_types == std::vector<std::string>{"STANDARD"});
  CHECK_FALSE(user.terms.bearer);
  CHECK(jwt::source_allowed(user.terms, "127.1.2.3"));
  CHECK_FALSE(jwt::source_allowed(user.terms, "128.1.2.3"));
  CHECK(user.terms.permissions()->max_responses == 2);
  CHECK_FALSE(jwt::decode_user(jwt_samples::kAccount));
}

TEST_CASE("a genuine account is read" * doctest::skip(!nkey::built())) {
  const auto decoded = jwt::decode_account(jwt_samples::kAccount);
  REQUIRE(decoded);
  const jwt::AccountClaims& account = *decoded.value();
  CHECK(account.claims.name == "wren");
  CHECK(account.claims.tags == std::vector<std::string>{"region:north"});
  REQUIRE(account.signing_keys.size() == 2);
  int scoped = 0;
  for (const auto& [key, terms] : account.signing_keys)
    if (terms) {
      ++scoped;
      CHECK(terms->subscribe.allow == std::vector<std::string>{"news.{{name()}}.>"});
      CHECK(terms->max_subscriptions == -1);
    }
  CHECK(scoped == 1);
  CHECK(jwt::is_revoked(account.revocations, kUserKey, 1000));
  CHECK_FALSE(jwt::is_revoked(account.revocations, kUserKey, 1001));
  const AccountOptions& options = account.options;
  CHECK(options.name == kAccountKey);
  CHECK(options.limits == AccountLimits{5, -1, 1000, -1});
  CHECK_FALSE(options.jetstream.enabled);
  REQUIRE(options.stream_exports.size() == 1);
  CHECK(options.stream_exports[0].token_required);
  REQUIRE(options.service_exports.size() == 1);
  CHECK(options.service_exports[0].response == ServiceResponse::many);
  CHECK(options.service_exports[0].response_threshold_ns == kNsPerSecond);
  CHECK(options.service_exports[0].latency == ServiceLatency{"took", 50});
  REQUIRE(options.stream_imports.size() == 1);
  CHECK(options.stream_imports[0].local == "blue.>");
  REQUIRE(options.mappings.size() == 1);
  CHECK(options.mappings[0] == SubjectMapping{"a", {{"b", 50, ""}, {"c", 50, ""}}});
  CHECK_FALSE(account.default_permissions);
}

TEST_CASE("accounts that contradict themselves are refused" * doctest::skip(!nkey::built())) {
  const std::string all = R"("limits":{"imports":-1,"exports":-1,"wildcards":true})";
  CHECK(fault_of_account("{" + all + "}") == "");
  for (const char* wrong : {
           R"("exports":[null])",
           R"("exports":[{"subject":"a b","type":"stream"}])",
           R"("exports":[{"subject":"a","type":"river"}])",
           R"("exports":[{"subject":"a","type":"service","response_type":"Some"}])",
           R"("imports":[{"subject":"a","type":"stream","account":"B"}])",
           R"("signing_keys":["U"])",
           R"("signing_keys":[{"kind":"other"}])",
           R"("signing_keys":7)",
           R"("mappings":{"a":[{"subject":"b","weight":60},{"subject":"c","weight":60}]})",
           R"("default_permissions":{"pub":{"allow":["a..b"]}})",
           R"("revocations":{"*":"now"})",
           R"("authorization":{"allowed_accounts":["*"]})",
           R"("authorization":{"auth_users":["U"]})",
       }) {
    CAPTURE(wrong);
    CHECK(fault_of_account("{" + all + "," + wrong + "}") != "");
  }
  const std::string service =
      "{" + all + R"(,"authorization":{"auth_users":[")" + kUserKey + "\"],";
  CHECK(fault_of_account(service + R"("allowed_accounts":["*"]}})") == "");
  CHECK(fault_of_account(service + R"("allowed_accounts":["*","A"]}})") != "");
  CHECK(fault_of_account(service + R"("xkey":"X"}})") ==
        "the JWT of an account: the xkey of an auth callout is not a public curve key");
  CHECK(fault_of_account(R"({"exports":[{"subject":"a","type":"stream"}]})") ==
        "the JWT of an account: it has more exports than its operator allows");
  CHECK(
      fault_of_account(R"({"limits":{"exports":1},"exports":[{"subject":"*","type":"stream"}]})") ==
      "the JWT of an account: its operator allows no exports with wildcards");
}

TEST_CASE("an export for one account lets nobody around the token of another" *
          doctest::skip(!nkey::built())) {
  const auto account = [](const std::string& exports) {
    return jwt::decode_account(token_of_account(
        R"({"limits":{"imports":-1,"exports":-1,"wildcards":true},"exports":[)" + exports + "]}"));
  };
  const auto exporter = account(R"({"subject":"a.*.>","type":"stream","account_token_position":2},)"
                                R"({"subject":"a.>","type":"stream","token_req":true})");
  const auto importer = account("");
  REQUIRE(exporter);
  REQUIRE(importer);
  CHECK(jwt::import_fault(*exporter.value(), *importer.value(), "a.b.c", "", true, 2000) ==
        "it needs an activation token");
}

TEST_CASE("no account is fetched for who has left" * doctest::skip(!nkey::built())) {
  struct Counting final : jwt::Resolver {
    explicit Counting(std::atomic<int>& count) : fetched(count) {}
    Result<std::string> fetch(const std::string&) override {
      ++fetched;
      return Error{Errc::not_found, 0, "test", "nobody"};
    }
    Result<void> store(const std::string&, const std::string&) override { return {}; }
    Result<void> remove(const std::string&) override { return {}; }
    std::vector<std::string> list() const override { return {}; }
    std::atomic<int>& fetched;
  };
  std::atomic<int> fetched{0};
  std::promise<bool> answered;
  jwt::ClaimAccounts accounts({}, std::make_unique<Counting>(fetched), nullptr, nullptr);
  accounts.find(kAccountKey, [](const auto&) { FAIL("nobody waits"); }, [] { return true; });
  accounts.find(kAccountKey, [&](const auto& found) { answered.set_value(found.ok()); });
  CHECK_FALSE(answered.get_future().get());
  CHECK(fetched == 1);
}

TEST_CASE("an account that another machine does not know is asked for once" *
          doctest::skip(!nkey::built())) {
  struct Far final : jwt::Resolver {
    explicit Far(std::atomic<int>& count) : asked(count) {}
    Result<std::string> fetch(const std::string&) override {
      return Error{asked == 1 ? Errc::slow_consumer : Errc::not_found, 0, "test", "nobody"};
    }
    bool remote() const override { return true; }
    void ask(const std::string& account, Answer answer, std::function<bool()>) override {
      ++asked;
      answer(fetch(account));
    }
    Result<void> store(const std::string&, const std::string&) override { return {}; }
    Result<void> remove(const std::string&) override { return {}; }
    std::atomic<int>& asked;
  };
  std::atomic<int> asked{0};
  jwt::ClaimAccounts accounts({}, std::make_unique<Far>(asked), nullptr, nullptr);
  // The first answer says that too many wait, which may change at once.
  for (const int expected : {1, 2, 2}) {
    std::promise<bool> answered;
    accounts.find(kAccountKey, [&](const auto& found) { answered.set_value(found.ok()); });
    CHECK_FALSE(answered.get_future().get());
    CHECK(asked == expected);
  }
  jwt::RecentRefusals refusals;
  const jwt::RecentRefusals::Clock::time_point now{};
  refusals.add("A", {Errc::not_found, 0, "test", "nobody"}, now);
  CHECK(refusals.find("A", now));
  CHECK_FALSE(refusals.find("B", now));
  CHECK_FALSE(refusals.find("A", now + jwt::RecentRefusals::kLasts));
}

TEST_CASE("ten thousand permissions are read" * doctest::skip(!nkey::built())) {
  jwt::Claims claims;
  claims.type = jwt::kUser;
  claims.subject = kUserKey;
  claims.nats = R"({"pub":{"allow":[)";
  for (int i = 0; i < 10'000; ++i)
    claims.nats += (i == 0 ? "\"a." : ",\"a.") + std::to_string(i) + ".>\"";
  claims.nats += "]}}";
  const auto user =
      jwt::decode_user(jwt::encode(claims, nkey::KeyPair::from_seed(kAccountSeed).value(), 1000));
  REQUIRE(user);
  CHECK(user.value().terms.publish.allow.size() == 10'000);
}

TEST_CASE("a genuine operator is read, and trusted" * doctest::skip(!nkey::built())) {
  const Result<jwt::OperatorClaims> decoded = jwt::decode_operator(jwt_samples::kOperator);
  REQUIRE(decoded);
  REQUIRE(decoded.value().signing_keys.size() == 1);
  CHECK(decoded.value().system_account.starts_with("A"));
  OperatorOptions options;
  options.jwts = {jwt_samples::kOperator};
  const jwt::Trust trust(options);
  CHECK(trust.trusts(decoded.value().claims.subject));
  CHECK(trust.trusts(decoded.value().signing_keys[0]));
  CHECK_FALSE(trust.strict(decoded.value().signing_keys[0]));
  CHECK_FALSE(trust.trusts(kAccountKey));
}

TEST_CASE("templates become the subjects of each user") {
  jwt::UserTerms terms;
  terms.publish.allow = {"a.{{name()}}.{{ Subject() }}", "{{tag(team)}}.{{account-tag(region)}}",
                         "none.{{tag(none)}}", "plain"};
  terms.publish.deny = {"{{account-name()}}.{{account-subject()}}"};
  const Result<jwt::UserTerms> filled = jwt::filled_in(terms, values());
  REQUIRE(filled);
  CHECK(filled.value().publish.allow ==
        std::vector<std::string>{"a.joe.U1", "red.north", "blue.north", "plain"});
  CHECK(filled.value().publish.deny == std::vector<std::string>{"wren.A1"});

  // A template that becomes empty allows nothing.
  terms.publish = {{"{{tag(none)}}"}, {}};
  CHECK(jwt::filled_in(terms, values()).value().publish.deny == std::vector<std::string>{">"});
  terms.publish = {{}, {"{{tag(none)}}"}};
  CHECK_FALSE(jwt::filled_in(terms, values()));
  terms.publish = {{"{{what()}}"}, {}};
  CHECK_FALSE(jwt::filled_in(terms, values()));
  // A name that is no token closes what it stands in.
  jwt::TemplateValues odd = values();
  odd.name = "a b";
  terms.publish = {{}, {"x.{{name()}}"}};
  CHECK_FALSE(jwt::filled_in(terms, odd));
  // No name reaches the server's subjects, or those of all others.
  for (const char* name : {"$JS", "$JS.API", "_INBOX", "*"}) {
    odd.name = name;
    terms.publish = {{"{{name()}}.>", "plain"}, {}};
    CHECK(jwt::filled_in(terms, odd).value().publish.allow == std::vector<std::string>{"plain"});
  }
  odd.tags = {"team:*", "team:red"};
  terms.publish = {{"{{tag(team)}}.>", "in.{{tag(team)}}"}, {}};
  CHECK(jwt::filled_in(terms, odd).value().publish.allow ==
        std::vector<std::string>{"red.>", "in.*", "in.red"});
  // A leading wildcard gives it its own inbox, and nothing else that is reserved.
  odd.name = "API";
  terms.publish = {{"*.{{name()}}.>", "*.{{tag(team)}}.x"}, {}};
  const std::vector<std::string> denied = jwt::filled_in(terms, odd).value().publish.deny;
  CHECK(std::ranges::count(denied, "$JS.API.>") == 1);
  CHECK(std::ranges::count(denied, "_INBOX.red.x") == 1);
  CHECK(std::ranges::count(denied, "_INBOX.API.>") == 0);
  odd.tags.assign(100, "team:x");
  terms.publish = {{"{{tag(team)}}.{{tag(team)}}.{{tag(team)}}"}, {}};
  CHECK_FALSE(jwt::filled_in(terms, odd));
}

TEST_CASE("ranges of addresses") {
  const auto in = [](const char* range, const char* host) {
    jwt::UserTerms terms;
    terms.sources = {range};
    return jwt::fault_of(terms).empty() && jwt::source_allowed(terms, host);
  };
  CHECK(in("10.1.0.0/16", "10.1.255.255"));
  CHECK_FALSE(in("10.1.0.0/16", "10.2.0.0"));
  CHECK(in("0.0.0.0/0", "1.2.3.4"));
  CHECK_FALSE(in("0.0.0.0/0", "::1"));
  CHECK_FALSE(in("::/0", "1.2.3.4"));
  CHECK(in("2001:db8::/33", "2001:db8:7fff::1"));
  CHECK_FALSE(in("2001:db8::/33", "2001:db8:8000::1"));
  CHECK_FALSE(in("0.0.0.0/0", ""));
  for (const char* wrong :
       {"", "10.0.0.0", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0/8", "a/8", "::/129"}) {
    jwt::UserTerms terms;
    terms.sources = {wrong};
    CHECK(jwt::fault_of(terms) != "");
  }
}

TEST_CASE("times of the day, in a zone") {
  constexpr int64_t kMidnight = 1'774'738'800;  // in Berlin
  jwt::UserTerms terms;
  CHECK(jwt::allowed_until(terms, kMidnight) == INT64_MAX);
  terms.times_location = "UTC";
  terms.times = {{"08:00:00", "17:30:00"}, {"22:00:00", "06:00:00"}};
  CHECK(jwt::fault_of(terms) == "");
  constexpr int64_t kDay = 1'774'742'400;  // midnight in UTC
  CHECK(jwt::allowed_until(terms, kDay + 9 * 3600) == kDay + 17 * 3600 + 1800);
  CHECK(jwt::allowed_until(terms, kDay + 23 * 3600) == kDay + 30 * 3600);
  CHECK(jwt::allowed_until(terms, kDay + 5 * 3600) == kDay + 6 * 3600);
  CHECK(jwt::allowed_until(terms, kDay + 22 * 3600) == kDay + 30 * 3600);
  CHECK_FALSE(jwt::allowed_until(terms, kDay + 7 * 3600));
  CHECK_FALSE(jwt::allowed_until(terms, kDay + 20 * 3600));
  for (const char* wrong : {"", "8", "24:00:00", "08:60:00", "08:00", "08:00:00:00", "x"}) {
    terms.times = {{wrong, "17:00:00"}};
    CHECK(jwt::fault_of(terms) != "");
  }
}

}  // namespace jwt_claims_test

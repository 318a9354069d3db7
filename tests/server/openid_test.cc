// Proves what a token of an OpenID provider is taken for: signatures by the examples of RFC 7515 and 8037,
// claims that shall not hold, and templates that no claim can widen.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "protocol/base64.h"
#include "protocol/header_edit.h"
#include "protocol/reserved_tokens.h"
#include "protocol/sender_headers.h"
#include "server/accounts/permission_set.h"
#include "server/crypto/nkey.h"
#include "server/parts/tokens/openid/claim_template.h"
#include "server/parts/tokens/openid/fetched_keys.h"
#include "server/parts/tokens/openid/openid_token.h"
#include "server/parts/tokens/openid/token_keys.h"
#include "transport/tls/tls_signature.h"

namespace openid_test {

using namespace pipit;
using namespace pipit::openid;
using Subjects = std::vector<std::string>;

namespace {

// RFC 7515, A.3; RFC 8037, A.2. Between them what a provider may have besides.
const std::string kKeys = R"({"keys":[
  {"kty":"EC","crv":"P-256","kid":"ec","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",
   "y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"},
  {"kty":"oct","kid":"secret","k":"AyM1SysPpbyDfgZld3umj1qzKObwVMkoqQ"},
  {"kty":"RSA","use":"enc","kid":"for encryption","n":"AQAB","e":"AQAB"},
  {"kty":"EC","crv":"P-521","kid":"large","x":"AA","y":"AA"},
  {"kty":"OKP","crv":"Ed25519","alg":"EdDSA","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]})";
const std::string kToken =
    "eyJhbGciOiJFUzI1NiJ9."
    "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ"
    "."
    "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q";

std::string token(std::string_view header, std::string_view claims = "{}") {
  return proto::base64url_encode(header) + "." + proto::base64url_encode(claims) + ".AA";
}

std::string fault_of(std::string_view claims, double now = 1000) {
  OpenIdProvider provider;
  provider.issuer = "us";
  provider.audience = {"chat", "news"};
  provider.leeway_ns = 30 * kNsPerSecond;
  return fault_of_claims(TokenClaims::parse(claims).value(), provider, now);
}

Result<Permissions> rights(const Subjects& allow, const Subjects& deny, std::string_view claims) {
  Permissions templates;
  templates.publish = {allow, deny};
  std::vector<std::string> left_out;
  return expand_permissions(templates, TokenClaims::parse(claims).value(), left_out);
}

}  // namespace

TEST_CASE("the signatures of the RFCs are right with their keys and with no other") {
  const auto keys = parse_keys(kKeys).value();
  REQUIRE(keys.size() == 2);
  const OpenIdToken parsed = parse_token(kToken).value();
  CHECK(parsed.algorithm == Algorithm::es256);
  CHECK(verify(keys[0], parsed.signed_part, parsed.signature) == net::signatures_built());
  CHECK_FALSE(verify(keys[1], parsed.signed_part, parsed.signature));
  CHECK(parsed.claims.text("iss") == "joe");
  CHECK(parsed.claims.values("http://example.com/is_root") == Subjects{"true"});

  const std::string signature =
      proto::base64url_decode(
          "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg")
          .value();
  const std::string data = "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc";
  CHECK(verify(keys[1], data, signature) == nkey::built());
  CHECK_FALSE(verify(keys[1], data + "x", signature));
  CHECK_FALSE(verify(keys[0], data, signature));
}

TEST_CASE("a key is parsed once, and still equals the same key of a later fetch") {
  const auto keys = parse_keys(kKeys).value();
  const OpenIdToken signed_token = parse_token(kToken).value();
  CHECK(has_signed(keys[0], signed_token) == net::signatures_built());
  const auto first = keys[0].parsed;
  CHECK((first != nullptr) == net::signatures_built());
  CHECK_FALSE(verify(keys[0], "other data", signed_token.signature));
  CHECK(has_signed(keys[0], signed_token) == net::signatures_built());
  CHECK(keys[0].parsed.get() == first.get());
  CHECK(keys == parse_keys(kKeys).value());
}

TEST_CASE("no other algorithm is taken, nor what is no token") {
  for (const char* header : {R"({"alg":"none"})", R"({"alg":"HS512"})", R"({"alg":"RS512"})",
                             R"({"alg":"rs256"})", R"({"alg":["RS256"]})", R"({"ALG":"RS256"})",
                             R"({"alg":"RS256","crit":["exp"]})", "{}", "[]", "null", ""})
    CHECK_FALSE(parse_token(token(header)).ok());
  CHECK(parse_token(token(R"({"alg":"RS256"})")).ok());
  CHECK_FALSE(parse_token(token(R"({"alg":"RS256"})", "[1]")).ok());
  CHECK_FALSE(parse_token(token(R"({"alg":"RS256"})", "{} {}")).ok());
  for (const char* text : {"", ".", "..", "eyJhbGciOiJSUzI1NiJ9", "eyJ.eyJ.!", "a.b.c.d"})
    CHECK_FALSE(parse_token(text).ok());
  for (const char* keys : {"", "{}", "[]", R"({"keys":[]})", R"({"keys":[{"kty":"oct","k":"AA"}]})",
                           R"({"keys":[{"kty":"EC","crv":"P-256","x":"!","y":"AA"}]})"})
    CHECK_FALSE(parse_keys(keys).ok());
}

TEST_CASE("one key that cannot be read leaves the others") {
  const std::string good = R"({"kty":"OKP","crv":"Ed25519","kid":"a","x":"AA"})";
  for (const char* bad : {"null", "7", R"({"kty":7})", R"({"kty":"EC","key_ops":"verify"})"}) {
    const auto keys = parse_keys(R"({"keys":[)" + std::string(bad) + "," + good + "]}");
    REQUIRE(keys.ok());
    CHECK(keys.value().size() == 1);
  }
  CHECK(keys_address(R"({"issuer":"https://a/","jwks_uri":"https://a/keys"})") == "https://a/keys");
  CHECK(keys_address(R"({"keys":[)" + good + R"(],"jwks_uri":"https://a/keys"})").empty());
}

TEST_CASE("a coordinate may lack its leading zero, or have another one") {
  const auto keys_with = [](const std::string& x) {
    const std::string number = proto::base64url_encode(x);
    return parse_keys(R"({"keys":[{"kty":"EC","crv":"P-256","x":")" + number + R"(","y":")" +
                      number + "\"}]}")
        .value();
  };
  const std::string zero(1, '\0'), digits(31, '\x81');
  CHECK(keys_with(digits) == keys_with(zero + digits));
  CHECK(keys_with(zero + digits + "a") == keys_with(digits + "a"));
  CHECK(keys_with("a" + digits + "a") != keys_with(digits + "a"));
}

TEST_CASE("a file of PEM keys that is cut off is refused") {
  const std::string key =
      "-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEA11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=\n"
      "-----END PUBLIC KEY-----\n";
  CHECK(parse_pem_keys(key + key).value().size() == 2);
  CHECK_FALSE(parse_pem_keys(key + key.substr(0, 50)).ok());
}

TEST_CASE("a token is known by its header, however that is written") {
  for (const char* header : {R"({"alg":"RS256"})", R"({ "alg" : "RS256" })", "{\r\n\"alg\":\"x\"}",
                             " {\"alg\":\"x\"}", "\n{\"typ\":\"JWT\",\"alg\":\"x\"}"})
    CHECK(looks_like_token(token(header)));
  // Passwords may have points, too.
  for (const char* text : {"a.b.c", "ew.b.c", "e30.b.c", "..", "my.pass.word"})
    CHECK_FALSE(looks_like_token(text));
}

TEST_CASE("of several providers with one issuer the audience decides") {
  std::vector<OpenIdProvider> providers(3);
  providers[0].issuer = providers[1].issuer = "us";
  providers[2].issuer = "them";
  providers[0].audience = {"web"};
  providers[1].audience = providers[2].audience = {"admin"};
  const auto found = [&](std::string_view claims) {
    const auto one = provider_of(TokenClaims::parse(claims).value(), providers);
    return one.ok() ? std::to_string(one.value() - providers.data()) : one.error().text;
  };
  CHECK(found(R"({"iss":"us","aud":"web"})") == "0");
  CHECK(found(R"({"iss":"us","aud":["x","admin"]})") == "1");
  CHECK(found(R"({"iss":"them","aud":"admin"})") == "2");
  CHECK(found(R"({"iss":"them","aud":"web"})") ==
        R"(the token is for another audience: "web" instead of "admin")");
  CHECK(found(R"({"aud":"web"})") == R"(the token has no claim "iss")");
}

TEST_CASE("a token holds for one audience and one time") {
  CHECK(fault_of(R"({"iss":"us","aud":"chat","exp":1001})").empty());
  CHECK(fault_of(R"({"iss":"us","aud":["x","news"],"exp":971,"nbf":1030.0})").empty());
  CHECK(fault_of(R"({"iss":"us","aud":"chat","exp":970.25,"nbf":1.03e3})").empty());
  for (const char* claims :
       {R"({"iss":"US","aud":"chat","exp":1001})", R"({"aud":"chat","exp":1001})",
        R"({"iss":"us","aud":"Chat","exp":1001})", R"({"iss":"us","exp":1001})",
        R"({"iss":"us","aud":"chat"})", R"({"iss":"us","aud":"chat","exp":"1001"})",
        R"({"iss":"us","aud":"chat","exp":970})", R"({"iss":"us","aud":"chat","exp":9.6975E+2})",
        R"({"iss":"us","aud":"chat","exp":1e999})",
        R"({"iss":"us","aud":"chat","exp":1001,"nbf":1031})",
        R"({"iss":"us","aud":"chat","exp":1001,"nbf":"soon"})",
        R"({"iss":["us"],"aud":"chat","exp":1001})"})
    CHECK_FALSE(fault_of(claims).empty());
}

TEST_CASE("a claim stands for a part of a subject, and never for more") {
  const Subjects own = {"chat.{{claim(sub)}}.>"};
  CHECK(rights(own, {}, R"({"sub":"ann"})").value().publish.allow == Subjects{"chat.ann.>"});
  CHECK(rights({"{{ claim(a.b) }}-{{claim(n)}}"}, {}, R"({"a":{"b":["x","y"]},"n":7})")
            .value()
            .publish.allow == Subjects{"x-7", "y-7"});
  for (const char* claims :
       {R"({"sub":"*"})", R"({"sub":">"})", R"({"sub":"a b"})", R"({"sub":""})", R"({"sub":"a\n"})",
        R"({"sub":"a\u0000"})", R"({"sub":"x*"})", R"({"sub":"\ud800"})", R"({"sub":"a.*"})"}) {
    CHECK_FALSE(rights(own, {}, claims).ok());
    CHECK_FALSE(rights({}, own, claims).ok());
  }
  // Of a list only what fits counts, for what is allowed.
  const char* const groups = R"({"sub":["ann","Domain Users","*","a//b","bob"]})";
  CHECK(rights(own, {}, groups).value().publish.allow == Subjects{"chat.ann.>", "chat.bob.>"});
  CHECK_FALSE(rights({}, own, groups).ok());
  // An empty list would allow everything.
  for (const char* claims : {"{}", R"({"sub":[{}]})", R"({"sub":null})", R"({"sub":{"a":"b"}})",
                             R"({"sub":["Domain Users"]})"}) {
    const Permissions nothing = rights(own, {}, claims).value();
    CHECK(nothing.publish.deny == Subjects{">"});
    CHECK(rights({"a", own[0]}, {}, claims).value().publish.allow == Subjects{"a"});
    CHECK_FALSE(rights({}, own, claims).ok());
  }
  std::string many = R"({"a":[0)";
  for (int i = 1; i < 40; ++i) many += "," + std::to_string(i);
  CHECK_FALSE(rights({"{{claim(a)}}.{{claim(a)}}"}, {}, many + "]}").ok());
}

TEST_CASE("an empty list allows nothing and denies nothing") {
  const Subjects own = {"chat.{{claim(a.b)}}.>"};
  CHECK(rights(own, {}, R"({"a":{"b":[]}})").value().publish.deny == Subjects{">"});
  CHECK(rights({"x"}, own, R"({"a":{"b":[]}})").value().publish.deny.empty());
  CHECK_FALSE(rights({}, {"{{claim(a)}}.{{claim(missing)}}"}, R"({"a":[]})").ok());
}

TEST_CASE("a sub with dots gets a token of its own") {
  const Subjects own = {"in.{{claim(sub)}}"};
  CHECK(rights(own, {}, R"({"sub":["a.b","a/.b","a./b","a.%2Fb","a/b"]})").value().publish.allow ==
        Subjects{"in.a//b", "in.a%2F//b", "in.a//%2Fb", "in.a//%252Fb", "in.a/b"});
  CHECK(rights({}, own, R"({"sub":"a.b"})").value().publish.deny == Subjects{"in.a.b", "in.a//b"});
  CHECK(rights(own, {}, R"({"sub":["spiffe://a","spiffe:.a","a//b/c","a///b"]})")
            .value()
            .publish.allow ==
        Subjects{"in.spiffe://a", "in.spiffe%3A//a", "in.a//b/c", "in.a///b"});
  // That is the token of "a.b".
  CHECK(rights({own[0], "all"}, {}, R"({"sub":"a//b"})").value().publish.allow == Subjects{"all"});
  CHECK(rights({}, own, R"({"sub":"a//b"})").value().publish.deny == Subjects{"in.a//b"});
  CHECK(rights(own, {}, R"({"sub":["ab//cd==","ab.cd==","ab.cd=%3D"]})").value().publish.allow ==
        Subjects{"in.ab//cd==", "in.ab//cd=%3D", "in.ab//cd=%253D"});
}

TEST_CASE("other claims stand as they are") {
  const Subjects own = {"in.{{claim(t)}}"};
  CHECK(rights(own, {}, R"({"t":"a//b"})").value().publish.allow == Subjects{"in.a//b"});
  CHECK(rights(own, {}, R"({"t":["a.b","c"]})").value().publish.allow == Subjects{"in.c"});
  CHECK_FALSE(rights(own, {}, R"({"t":"a.b"})").ok());
}

TEST_CASE("a leading wildcard covers the user's own inbox, and no other reserved subject") {
  const TokenClaims claims =
      TokenClaims::parse(R"({"sub":"ann","nick":"annie","team":"ben"})").value();
  const auto reaches = [&claims](const std::string& rule, std::string_view subject) {
    Permissions templates;
    templates.publish.allow = templates.reply = {rule};
    std::vector<std::string> left_out;
    const PermissionSet set(
        expand_permissions(templates, claims, left_out, {"annie", {}}, "{{claim(nick)}}").value());
    std::string headers;
    proto::append_header(headers, proto::kRequesterHeader,
                         proto::BoundedUser::header_value_of("ann", 1, set.reply()));
    const bool may_publish = set.may_publish(subject);
    CHECK(set.may_reply_to(subject) == may_publish);
    CHECK(proto::BoundedUser::of(headers)->may_send_to(subject) == may_publish);
    return may_publish;
  };
  CHECK(reaches("*.{{claim(sub)}}.>", "_INBOX.ann.1"));
  CHECK(reaches("*.{{claim(nick)}}.>", "_INBOX.annie.1"));
  CHECK(reaches("*.user.{{name()}}.>", "_INBOX.user.annie.1"));
  CHECK(reaches("*.{{claim(team)}}.>", "room.ben.1"));
  CHECK(reaches("*.ben.>", "_INBOX.ben.1"));  // no template
  CHECK_FALSE(reaches("*.{{claim(team)}}.>", "room.ann.1"));
  CHECK_FALSE(reaches("*.{{claim(team)}}.>", "_INBOX.ben.1"));
  CHECK_FALSE(reaches("*.*.{{claim(sub)}}", "_INBOX.ben.ann"));
  for (const std::string_view token : proto::kReservedTokens)
    CHECK(reaches("*.{{claim(sub)}}.>", std::string(token) + ".ann.1") == (token == "_INBOX"));
}

TEST_CASE("the rules that guard a leading wildcard do not count as subjects of a token") {
  std::string many = R"({"a":[0)";
  for (int i = 1; i < 1000; ++i) many += "," + std::to_string(i);
  CHECK(rights({"*.{{claim(a)}}.>"}, {}, many + "]}").ok());
}

TEST_CASE("no claim makes a rule for the server's subjects or for inboxes") {
  const char* const teams =
      R"({"t":["$JS","$KV","_INBOX","_INBOX_ann","_R_","_red"],"a":"_IN","b":"BOX","c":"JS"})";
  CHECK(rights({"{{claim(t)}}.>"}, {}, teams).value().publish.allow == Subjects{"_red.>"});
  CHECK(rights({"{{claim(a)}}{{claim(b)}}.>", "_IN{{claim(b)}}.>", "${{claim(c)}}.>"}, {}, teams)
            .value()
            .publish.deny == Subjects{">"});
  CHECK(rights({"_INBOX_{{claim(c)}}.>", "$KV.{{claim(c)}}.>"}, {}, teams).value().publish.allow ==
        Subjects{"_INBOX_JS.>", "$KV.JS.>"});
  CHECK(rights({}, {"{{claim(t)}}.>"}, teams).value().publish.deny.size() == 6);
}

TEST_CASE("no claim makes a rule for the server's own inboxes") {
  const char* const claims = R"({"sub":"$LOCAL","rest":"LOCAL","t":["$LOCAL","$LOCALE","ann"]})";
  for (const char* rule :
       {"_INBOX.{{claim(sub)}}.>", "_INBOX.${{claim(rest)}}.*.*", "*.{{claim(sub)}}.>"})
    CHECK(rights({rule}, {}, claims).value().publish.deny == Subjects{">"});
  CHECK(rights({"_INBOX.{{claim(t)}}.>", "$KV.{{claim(sub)}}.>", "_INBOX.$LOCAL.{{claim(rest)}}"},
               {}, claims)
            .value()
            .publish.allow ==
        Subjects{"_INBOX.$LOCALE.>", "_INBOX.ann.>", "$KV.$LOCAL.>", "_INBOX.$LOCAL.LOCAL"});
}

TEST_CASE("a template is refused where it is written") {
  for (const char* text :
       {"{{claim(sub)", "{{name()}}", "{{claim()}}", "{{}}", "a {{claim(x)}} {{"})
    CHECK_FALSE(fault_of_template(text).empty());
  for (const char* text : {"", "a.b", "{claim}", "{{claim(https://x.example/name)}}"})
    CHECK(fault_of_template(text).empty());
  const TokenClaims claims = TokenClaims::parse(R"({"sub":"ann","list":["a","b"]})").value();
  CHECK(expand_name("user {{claim(sub)}}", claims).value() == "user ann");
  const TokenClaims pod = TokenClaims::parse(R"({"kubernetes.io":{"pod":{"name.x":"p"}},
      "https://example.org/roles":"admin"})")
                              .value();
  CHECK(expand_name("{{claim(kubernetes.io.pod.name.x)}}", pod).value() == "p");
  CHECK(expand_name("{{claim(https://example.org/roles)}}", pod).value() == "admin");
  CHECK_FALSE(expand_name("{{claim(list)}}", claims).ok());
  CHECK_FALSE(expand_name("{{claim(none)}}", claims).ok());
}

TEST_CASE("fetched keys are replaced when they are old, or lack one") {
  constexpr int64_t kSecond = 1'000'000'000;
  int fetches = 0, ready = 0;
  int64_t delay = 0;
  std::vector<std::string> told;
  FetchedKeys keys(
      "https://a/", [&](int64_t delay_ns) { ++fetches, delay = delay_ns; },
      [&](bool fault, const std::string& line) { told.push_back((fault ? "! " : "") + line); });
  const auto waits = [&](const char* id, int64_t now_ns) {
    return keys.wait_for(id, now_ns, [&] { ++ready; });
  };
  const std::string first = R"({"keys":[{"kty":"OKP","crv":"Ed25519","kid":"a","x":"AA"}]})";
  const std::string second = R"({"keys":[{"kty":"OKP","crv":"Ed25519","kid":"b","x":"AA"}]})";
  const pipit::Error gone{pipit::Errc::io, 0, "test", "gone"};

  CHECK(waits("a", 0));
  CHECK(waits("a", 0));
  CHECK(fetches == 1);
  keys.take(gone, 0);
  CHECK(ready == 2);
  CHECK(told == std::vector<std::string>{
                    "! gone; there are no keys yet, and nobody can log in with this provider"});
  CHECK(keys.away());
  // Without any key nothing can be said of a token, so the provider is asked again soon, and logins
  // wait.
  CHECK(fetches == 2);
  CHECK(delay == FetchedKeys::kFirstAgainNs);
  int64_t now = FetchedKeys::kAgainNs;
  for (int i = 0; i < 2000; ++i) CHECK(waits("a", now));
  keys.take(first, now);
  CHECK(ready == 2002);
  CHECK_FALSE(keys.away());
  CHECK(told.back() == "https://a/: the keys can be fetched again");
  CHECK_FALSE(waits("a", now));
  CHECK(fetches == 2);

  // An id that is not there: one search, then none for a while. Whoever has a known key never waits.
  CHECK(waits("b", now));
  CHECK_FALSE(waits("a", now));
  CHECK(fetches == 3);
  keys.take(first, now);
  CHECK(keys.version() == 1);
  CHECK_FALSE(waits("b", now + FetchedKeys::kAgainNs - 1));
  now += FetchedKeys::kAgainNs;
  CHECK(waits("b", now));
  keys.take(second, now);
  CHECK(keys.version() == 2);
  CHECK_FALSE(waits("b", now));

  // Old ones serve until there are new ones, and a fault is told now and then.
  for (int i = 0; i < 100; ++i) {
    now += FetchedKeys::kOldNs;
    for (const int64_t later : {0 * kSecond, 1 * kSecond}) CHECK_FALSE(waits("b", now + later));
    CHECK(fetches == 5 + i);
    keys.take(gone, now);
  }
  CHECK(keys.keys().size() == 1);
  CHECK(told.size() == 102);
  CHECK(told.back() == "! gone; the last keys stay in use");
  keys.take(std::string("{}"), now);
  CHECK(told.back().starts_with("! https://a/: expected a JWKS with a key"));
}

TEST_CASE("an empty key set replaces the keys, and attempts after a fault back off") {
  int fetches = 0;
  FetchedKeys keys("https://a/", [&](int64_t) { ++fetches; }, [](bool, const std::string&) {});
  const std::string set = R"({"keys":[{"kty":"OKP","crv":"Ed25519","kid":"a","x":"AA"}]})";
  keys.refresh();
  keys.refresh();  // a reload during a fetch
  keys.take(set, 0);
  CHECK(fetches == 2);
  CHECK(keys.refresh_delay_ns() < FetchedKeys::kOldNs);
  int64_t delay_ns = FetchedKeys::kAgainNs;
  for (const char* malformed : {"{}", R"({"keys":null})", R"({"keys":"a"})", "<html>"}) {
    keys.take(std::string(malformed), 0);
    CHECK(keys.has("a"));
    CHECK(keys.refresh_delay_ns() == delay_ns);
    delay_ns *= 2;
  }
  CHECK(keys.wait_for("a", 100 * FetchedKeys::kOldNs, nullptr));  // after a suspension
  keys.take(std::string(R"({"keys":[]})"), 100 * FetchedKeys::kOldNs);
  CHECK_FALSE(keys.has("a"));
  CHECK_FALSE(keys.away());
}

}  // namespace openid_test

// Proves that tokens of package jwt are read as it reads them, that ours come back, and that whatever is
// changed, cut or signed by the wrong kind of key is refused.
#include "server/accounts/tokens/jwt.h"

#include <doctest/doctest.h>

#include <string>

#include "protocol/base64.h"
#include "protocol/credentials_file.h"
#include "tests/server/jwt_samples.h"

namespace jwt_test {

using namespace pipit;

namespace {

nkey::KeyPair pair(const char* seed) { return nkey::KeyPair::from_seed(seed).value(); }
const char* const kAccountSeed = "SAAAGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAZS54";
const char* const kUserSeed = "SUAAOBYHA4DQOBYHA4DQOBYHA4DQOBYHA4DQOBYHA4DQOBYHA4DQOBZ5FE";

std::string fault_of(std::string_view token) {
  const Result<jwt::Claims> claims = jwt::decode(token);
  return claims ? "" : claims.error().text;
}

}  // namespace

TEST_CASE("genuine tokens are read" * doctest::skip(!nkey::built())) {
  const Result<jwt::Claims> user = jwt::decode(jwt_samples::kUser);
  REQUIRE(user);
  CHECK(user.value().type == jwt::kUser);
  CHECK(user.value().subject == pair(kUserSeed).public_text());
  CHECK(user.value().name == "joe");
  CHECK(user.value().tags == std::vector<std::string>{"team:red"});
  CHECK(user.value().issued_at > 0);
  CHECK(user.value().nats.find("\"allow\":[\"out.") != std::string::npos);
  for (const auto& [token, type] : {std::pair(jwt_samples::kOperator, jwt::kOperator),
                                    std::pair(jwt_samples::kAccount, jwt::kAccount),
                                    std::pair(jwt_samples::kActivation, jwt::kActivation)}) {
    CHECK(jwt::decode(token, type));
    CHECK_FALSE(jwt::decode(token, jwt::kUser));
  }
}

TEST_CASE("a token that is cut or changed anywhere is refused" * doctest::skip(!nkey::built())) {
  const std::string token = jwt_samples::kUser;
  for (size_t size = 0; size < token.size(); size += 7)
    CHECK(fault_of(token.substr(0, size)) != "");
  for (size_t at = 0; at + 1 < token.size(); at += 5) {
    std::string changed = token;
    changed[at] = changed[at] == 'A' ? 'B' : 'A';
    CAPTURE(at);
    CHECK(fault_of(changed) != "");
  }
  CHECK(fault_of(token + ".") == "a JWT must have three parts, separated by dots");
  CHECK(fault_of(std::string(2 * jwt::kMaxTokenSize, 'a')) == "the JWT is larger than 1 MiB");
}

TEST_CASE("what is signed here is read again" * doctest::skip(!nkey::built())) {
  jwt::Claims claims;
  claims.type = jwt::kUser;
  claims.subject = pair(kUserSeed).public_text();
  claims.name = "a \"name\"";
  claims.expires = 2000;
  claims.tags = {"x"};
  for (const char* nats : {"{}", R"({"subs":3})"}) {
    claims.nats = nats;
    const std::string token = jwt::encode(claims, pair(kAccountSeed), 1000);
    const Result<jwt::Claims> again = jwt::decode(token, jwt::kUser);
    REQUIRE(again);
    CHECK(again.value().name == claims.name);
    CHECK(again.value().issuer == pair(kAccountSeed).public_text());
    CHECK(again.value().issued_at == 1000);
    CHECK(again.value().tags == claims.tags);
    CHECK(jwt::holds_at(again.value(), 2000));
    CHECK_FALSE(jwt::holds_at(again.value(), 2001));
  }
  claims.not_before = 1500;
  CHECK_FALSE(jwt::holds_at(claims, 1499));
  claims.expires = -1;
  CHECK_FALSE(jwt::holds_at(claims, 1600));
  // A user vouches for nobody.
  CHECK(fault_of(jwt::encode(claims, pair(kUserSeed), 1000)) ==
        "the issuer of the JWT may not sign its type, \"user\"");
  claims.type = "something";
  CHECK(fault_of(jwt::encode(claims, pair(kAccountSeed), 1000)) ==
        "the issuer of the JWT may not sign its type, \"something\"");
}

TEST_CASE("the first version signs its claims alone" * doctest::skip(!nkey::built())) {
  const nkey::KeyPair account = pair(kAccountSeed);
  const std::string body = proto::base64url_encode(R"({"type":"user","tags":["old"],"iss":")" +
                                                   account.public_text() + R"(","nats":{}})");
  const std::string head = proto::base64url_encode(R"({"typ":"jwt","alg":"ed25519"})");
  const auto token = [&](std::string_view what) {
    return head + "." + body + "." + proto::base64url_encode(account.sign(what));
  };
  const Result<jwt::Claims> claims = jwt::decode(token(body));
  REQUIRE(claims);
  CHECK(claims.value().version == 1);
  CHECK(claims.value().tags == std::vector<std::string>{"old"});
  CHECK(fault_of(token(head + "." + body)) == "the signature of the JWT is wrong");
}

TEST_CASE("a file of credentials has a token and a seed") {
  const std::string creds =
      "-----BEGIN NATS USER JWT-----\r\na.b.c\r\n------END NATS USER JWT------\r\n\r\n"
      "************************* IMPORTANT *************************\n"
      "-----BEGIN USER NKEY SEED-----\nSUABC\n------END USER NKEY SEED------\n";
  using pipit::proto::read_credentials;
  CHECK(read_credentials(creds).jwt == "a.b.c");
  CHECK(read_credentials(creds).seed == "SUABC");
  CHECK(read_credentials(creds + creds).seed == "SUABC");
  CHECK(read_credentials(" a.b.c\n").jwt == "a.b.c");
  CHECK(read_credentials("nothing").seed == "");
  CHECK(read_credentials("-----").jwt == "-----");
  CHECK(read_credentials("---BEGIN---\na.b\n .c\n# renewed in May\n---END---\n").jwt == "a.b.c");
}

}  // namespace jwt_test

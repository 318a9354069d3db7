#include "server/broker/client_details.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <string_view>

#include "server/broker/stats.h"

namespace pipit {
namespace {

struct NamedProof final : LoginProof {
  State now(int64_t) const override { return {}; }
  std::string_view user_name() const override { return "Joe Smith"; }
};

TEST_CASE("client details: reading allocates nothing, and default limits are not kept") {
  ClientDetails details;
  ConnectionSnapshot snapshot;
  details.copy_to(snapshot);
  CHECK(details.peer_info == nullptr);
  details.edit_peer().tls_version = "1.3";
  details.edit_peer().proxy = "key";
  details.copy_to(snapshot);
  CHECK(snapshot.tls_version == "1.3");
  CHECK(snapshot.proxy == "key");

  details.set_own_limits({.max_payload = 10});
  CHECK(details.own_limits().max_payload == 10);
  details.set_own_limits({});
  CHECK(details.limits == nullptr);
  CHECK(details.own_limits() == AccountLimits());
}

TEST_CASE("client details: only a client without an identity chooses its display name") {
  ClientDetails details;
  details.name = "admin";
  details.user = "joe";
  CHECK(details.display_name() == "admin");
  details.identity = "joe";
  CHECK(details.display_name() == "joe");
  details.proof = std::make_shared<NamedProof>();
  CHECK(details.display_name() == "Joe Smith");
}

TEST_CASE("client details: the log names what is known, in quotes") {
  ClientDetails details;
  CHECK(details.log_text("A").empty());
  details.token = true;
  CHECK(details.log_text("A") == R"("A/token" - )");
  details.user = "joe";
  details.name = "a\"b";
  CHECK(details.log_text("A") == R"("a\"b" - "A/user:joe" - )");
  details.version = "1.2";
  details.lang = "go";
  CHECK(details.log_text("A") == R"("v1.2:go:a\"b" - "A/user:joe" - )");
}

}  // namespace
}  // namespace pipit

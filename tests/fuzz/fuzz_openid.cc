// Tokens and keys of an OpenID provider, as anybody may send them: nothing crashes, and no claim gives more
// than the part of a subject that it stands for.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>

#include "pipit/options.h"
#include "protocol/base64.h"
#include "protocol/subject.h"
#include "server/parts/tokens/openid/claim_template.h"
#include "server/parts/tokens/openid/openid_token.h"
#include "server/parts/tokens/openid/token_keys.h"

using namespace pipit;

namespace {

void expect(bool truth) {
  if (!truth) std::abort();
}

void try_claims(const openid::TokenClaims& claims) {
  Permissions templates;
  templates.publish = {{"own.{{claim(sub)}}.>", "part.a{{claim(a.b)}}b"}, {}};
  std::vector<std::string> left_out;
  const auto made = openid::expand_permissions(templates, claims, left_out);
  if (!made.ok()) return;
  const SubjectPermissions& publish = made.value().publish;
  expect(!publish.allow.empty() || publish.deny == std::vector<std::string>{">"});
  for (const std::string& subject : publish.allow) {
    expect(proto::is_valid_subject(subject));
    const bool own = subject.starts_with("own.");
    expect(proto::count_tokens(subject) == (own ? 3 : 2));
    const std::string_view literal =
        own ? std::string_view(subject).substr(0, subject.size() - 2) : std::string_view(subject);
    expect(!proto::has_wildcard(literal));
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto keys = openid::parse_keys(text); keys.ok())
    for (const openid::TokenKey& key : keys.value())
      expect(!openid::verify(key, text, "no signature"));
  if (const std::optional<openid::TokenClaims> claims = openid::TokenClaims::parse(text))
    try_claims(*claims);
  for (const std::string& token :
       {std::string(text), "eyJhbGciOiJFUzI1NiJ9." + proto::base64url_encode(text) + ".AA"})
    if (const auto parsed = openid::parse_token(token); parsed.ok()) {
      OpenIdProvider provider;
      provider.issuer = "us";
      provider.audience = {"chat"};
      const std::string fault = openid::fault_of_claims(parsed.value().claims, provider, 1000);
      expect(!fault.empty() || parsed.value().claims.text("iss") == "us");
      expect(openid::end_of_login_ns(parsed.value().claims, provider) > INT64_MIN);
    }
  return 0;
}

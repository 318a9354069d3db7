#include "server/parts/tokens/openid/openid_token.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/base64.h"
#include "protocol/quote.h"

namespace pipit::openid {
namespace {

Error no_token(std::string why) {
  return {Errc::invalid_argument, 0, "openid::parse_token", std::move(why)};
}

std::optional<Algorithm> algorithm_of(const std::string& name) {
  if (name == "RS256") return Algorithm::rs256;
  if (name == "ES256") return Algorithm::es256;
  if (name == "HS256") return Algorithm::hs256;
  if (name == "EdDSA" || name == "Ed25519") return Algorithm::eddsa;
  return std::nullopt;
}

// Quotes and truncates untrusted claim values for the log.
std::string listed(const std::vector<std::string>& texts) {
  constexpr size_t kMaxShown = 200;
  std::string list;
  for (const std::string& text : texts) {
    if (!list.empty()) list += ", ";
    list += proto::quoted(std::string_view(text).substr(0, kMaxShown));
    if (list.size() > kMaxShown) break;
  }
  return list.empty() ? "nothing" : list;
}

// Empty: the token has none of the provider's audience claims.
std::string_view audience_claim(const OpenIdProvider& provider, const TokenClaims& claims) {
  for (const std::string& name : provider.audience_claims)
    if (const std::string value = claims.json(name); !value.empty() && value != "null") return name;
  return {};
}

// Empty: the token is for one of the provider's audiences.
std::string audience_fault(const OpenIdProvider& provider, const TokenClaims& claims) {
  const std::string_view claim = audience_claim(provider, claims);
  if (claim.empty())
    return "the token has no claim " + listed(provider.audience_claims) +
           "; if another claim names its audience, add that to audience_claims";
  const std::vector<std::string> audience = claims.values(claim);
  if (audience.empty()) return claims.fault_of(claim, "a string or a list of strings");
  if (std::ranges::find_first_of(audience, provider.audience) != audience.end()) return {};
  return "the claim " + proto::quoted(claim) + " names another audience";
}

double seconds(int64_t ns) { return static_cast<double>(ns) / static_cast<double>(kNsPerSecond); }

int64_t unix_ns_of(double unix_s) {
  constexpr double kLastSecond = 9e9;  // the year 2255
  return static_cast<int64_t>(std::clamp(unix_s, 0.0, kLastSecond) *
                              static_cast<double>(kNsPerSecond));
}

}  // namespace

bool looks_like_token(std::string_view text) {
  if (std::ranges::count(text, '.') != 2) return false;
  if (text.starts_with("eyJ")) return true;  // {"
  // A password may contain dots, too.
  const auto head = proto::base64url_decode(text.substr(0, text.find('.')));
  const std::optional<TokenClaims> header = head ? TokenClaims::parse(*head) : std::nullopt;
  return header && header->has("alg");
}

Result<OpenIdToken> parse_token(std::string_view text) {
  const size_t first = text.find('.');
  const size_t second = first == std::string_view::npos ? first : text.find('.', first + 1);
  if (second == std::string_view::npos) return no_token("a token must have three parts");
  const auto head = proto::base64url_decode(text.substr(0, first));
  const auto body = proto::base64url_decode(text.substr(first + 1, second - first - 1));
  auto signature = proto::base64url_decode(text.substr(second + 1));
  if (!head || !body || !signature) return no_token("a part of the token is not valid base64url");
  const std::optional<TokenClaims> header = TokenClaims::parse(*head);
  std::optional<TokenClaims> claims = TokenClaims::parse(*body);
  if (!header || !claims) return no_token("a part of the token is not a JSON object");
  // "crit" lists mandatory extensions, and Pipit supports none.
  if (header->has("crit")) return no_token("the token needs an extension that is not known");
  const std::optional<Algorithm> algorithm = algorithm_of(header->text("alg").value_or(""));
  if (!algorithm) return no_token("the token is not signed with RS256, ES256, EdDSA or HS256");
  return OpenIdToken{*algorithm, header->text("kid").value_or(""),
                     std::string(text.substr(0, second)), std::move(*signature),
                     std::move(*claims)};
}

Result<const OpenIdProvider*> provider_of(const TokenClaims& claims,
                                          const std::vector<OpenIdProvider>& providers) {
  const OpenIdProvider* of_issuer = nullptr;
  std::vector<std::string> issuers, audiences;
  for (const OpenIdProvider& provider : providers) {
    issuers.push_back(provider.issuer);
    if (claims.text("iss") != provider.issuer) continue;
    if (audience_fault(provider, claims).empty()) return &provider;
    of_issuer = &provider;
    audiences.insert(audiences.end(), provider.audience.begin(), provider.audience.end());
  }
  const auto refused = [](std::string why) {
    return Error{Errc::invalid_argument, 0, "openid::provider_of", std::move(why)};
  };
  if (of_issuer == nullptr)
    return refused(claims.text("iss")
                       ? "the token is from another issuer: " + listed(claims.values("iss")) +
                             " instead of " + listed(issuers)
                       : claims.fault_of("iss", "a string"));
  const std::vector<std::string> audience = claims.values(audience_claim(*of_issuer, claims));
  if (audience.empty()) return refused(audience_fault(*of_issuer, claims));
  return refused("the token is for another audience: " + listed(audience) + " instead of " +
                 listed(audiences));
}

std::string mistake_in_claims(const TokenClaims& claims, const OpenIdProvider& provider) {
  if (claims.text("iss") != provider.issuer) return "the token is from another issuer";
  if (std::string fault = audience_fault(provider, claims); !fault.empty()) return fault;
  if (!claims.time("exp")) return claims.fault_of("exp", "a number");
  if (claims.has("nbf") && !claims.time("nbf")) return claims.fault_of("nbf", "a number");
  return {};
}

std::string fault_of_claims(const TokenClaims& claims, const OpenIdProvider& provider,
                            double now_s) {
  if (std::string mistake = mistake_in_claims(claims, provider); !mistake.empty()) return mistake;
  const double leeway = seconds(provider.leeway_ns);
  if (claims.time("exp").value_or(0) + leeway <= now_s) return "the token has expired";
  if (claims.time("nbf").value_or(-INFINITY) - leeway > now_s) return "the token is not valid yet";
  return {};
}

bool has_signed(const TokenKey& key, const OpenIdToken& token) {
  return key.algorithm == token.algorithm &&
         (token.key_id.empty() || key.id.empty() || key.id == token.key_id) &&
         verify(key, token.signed_part, token.signature);
}

int64_t end_of_login_ns(const TokenClaims& claims, const OpenIdProvider& provider) {
  return unix_ns_of(claims.time("exp").value_or(0) + seconds(provider.leeway_ns));
}

int64_t issued_at_ns(const TokenClaims& claims) {
  return unix_ns_of(claims.time("iat").value_or(0));
}

}  // namespace pipit::openid

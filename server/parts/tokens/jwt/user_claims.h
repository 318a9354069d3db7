// The claims of a user's JWT: where, when and how he may connect, and his rights. A signing key
// of an account can have the same terms as a template for all users that it signs.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "pipit/result.h"
#include "server/accounts/tokens/jwt.h"

namespace pipit::proto {
class JsonReader;
}

namespace pipit::jwt {

struct TimeRange {
  std::string start, end;  // "08:00:00"; an end before the start is on the next day
  bool operator==(const TimeRange&) const = default;
};

struct Responses {
  int64_t max = 0, ttl_ns = 0;  // 0: the defaults
  bool operator==(const Responses&) const = default;
};

// 0 as a limit is what a token of a scoped user has, -1 none.
struct UserTerms {
  SubjectPermissions publish, subscribe;
  std::optional<Responses> responses;
  std::vector<std::string> sources;  // "10.0.0.0/8"; none: from everywhere
  std::vector<TimeRange> times;      // none: always
  std::string times_location;        // "Europe/Berlin"; empty: where the server is
  int64_t max_subscriptions = 0, max_data = 0, max_payload = 0;
  bool bearer = false;  // the token is enough, without the key
  bool proxy_required = false;
  std::vector<std::string> connection_types;
  bool operator==(const UserTerms&) const = default;

  // Nothing: it says none, and those of the account hold.
  std::optional<Permissions> permissions() const;
  AccountLimits limits() const {
    AccountLimits own;
    own.max_subscriptions = max_subscriptions;
    own.max_payload = max_payload;
    return own;
  }
};

struct UserClaims {
  Claims claims;
  UserTerms terms;

  const std::string& account() const {
    return claims.issuer_account.empty() ? claims.issuer : claims.issuer_account;
  }
};

// decode(), and what stands in "nats". Errc::invalid_argument: it is no user, or no sense.
Result<UserClaims> decode_user(std::string_view token);
// The fields of UserTerms in the JSON object `text`, on top of `out`; empty, or what is wrong.
std::string read_terms(std::string_view text, UserTerms& out);
// Empty, or what no server can obey. `templates`: subjects may have functions in them, see filled_in().
std::string fault_of(const UserTerms& terms, bool templates = false);

// Whether he may connect from `host`.
bool source_allowed(const UserTerms& terms, const std::string& host);
// Until when he may be connected that is so at `now`, both Unix time; INT64_MAX: for ever, nothing: he
// may not.
std::optional<int64_t> allowed_until(const UserTerms& terms, int64_t now);

// The values of the functions in a template.
struct TemplateValues {
  std::string name, subject, account_name, account_subject;
  std::vector<std::string> tags, account_tags;
};
// `terms` with {{name()}}, {{tag(x)}} and the like replaced. A tag with several values makes a subject of
// each. What has no value in `allow` is left out, in `deny` it is Errc::invalid_argument: it would open
// what was meant to be closed.
Result<UserTerms> filled_in(UserTerms terms, const TemplateValues& values);

}  // namespace pipit::jwt

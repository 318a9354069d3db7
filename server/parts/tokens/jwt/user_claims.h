// The claims of a user JWT: from where, when and how the user may connect, and its permissions. An
// account's scoped signing key has the same fields, as a template for all users that it signs.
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

// A limit of -1 means no limit. A scoped user's token has limits of 0.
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

  // nullopt: the JWT has no permissions, so the account's defaults apply.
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

// Calls decode(), and parses "nats". Errc::invalid_argument: the token is not a valid user JWT.
Result<UserClaims> decode_user(std::string_view token);
// Overwrites the fields of `out` that the JSON object `text` has. Returns an error text, or an
// empty string.
std::string read_terms(std::string_view text, UserTerms& out);
// Returns why the terms are invalid, or an empty string. With `templates`, subjects may contain
// functions: see filled_in().
std::string fault_of(const UserTerms& terms, bool templates = false);

// True if the user may connect from `host`.
bool source_allowed(const UserTerms& terms, const std::string& host);
// The Unix time until which a user that is connected at `now` may stay. INT64_MAX: no limit;
// nullopt: the user may not connect now.
std::optional<int64_t> allowed_until(const UserTerms& terms, int64_t now);

// The values of the functions in a template.
struct TemplateValues {
  std::string name, subject, account_name, account_subject;
  std::vector<std::string> tags, account_tags;
};
// Expands functions such as {{name()}} and {{tag(x)}} in `terms`. A tag with several values gives
// one subject per value. An `allow` rule without a value is omitted. In `deny` that is
// Errc::invalid_argument, because omitting the rule would grant access.
Result<UserTerms> filled_in(UserTerms terms, const TemplateValues& values);

}  // namespace pipit::jwt

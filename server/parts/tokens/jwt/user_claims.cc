#include "server/parts/tokens/jwt/user_claims.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <span>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/json_reader.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "protocol/time_zone.h"
#include "server/accounts/abuse_address.h"
#include "server/accounts/permission_set.h"
#include "server/accounts/permission_template.h"
#include "server/files/system_time_zone.h"

namespace pipit::jwt {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;

constexpr int64_t kDay = 86400;

constexpr JsonField<SubjectPermissions> kPermissionFields[] = {
    {"allow", [](JsonReader& json, SubjectPermissions& p) { json.read(p.allow); }},
    {"deny", [](JsonReader& json, SubjectPermissions& p) { json.read(p.deny); }},
};
constexpr JsonShape<SubjectPermissions> kPermission{"Permission", kPermissionFields};

constexpr JsonField<Responses> kResponsesFields[] = {
    {"max", [](JsonReader& json, Responses& r) { json.read(r.max); }},
    {"ttl", [](JsonReader& json, Responses& r) { json.read(r.ttl_ns); }},
};
constexpr JsonShape<Responses> kResponses{"ResponsePermission", kResponsesFields};

constexpr JsonField<TimeRange> kTimeRangeFields[] = {
    {"start", [](JsonReader& json, TimeRange& r) { json.read(r.start); }},
    {"end", [](JsonReader& json, TimeRange& r) { json.read(r.end); }},
};
constexpr JsonShape<TimeRange> kTimeRange{"TimeRange", kTimeRangeFields};

// A list, or one text with commas.
void read_sources(JsonReader& json, std::vector<std::string>& out) {
  const std::string_view value = json.raw();
  JsonReader inner(value, false);
  if (!value.starts_with('"')) {
    inner.read(out);
  } else {
    std::string list;
    inner.read(list);
    out.clear();
    for (size_t at = 0; at <= list.size();) {
      const size_t end = std::min(list.find(',', at), list.size());
      std::string one = proto::lowered(list.substr(at, end - at));
      std::erase(one, ' ');
      if (!one.empty()) out.push_back(std::move(one));
      at = end + 1;
    }
  }
  if (!inner.fault().empty()) json.abort(inner.fault());
}

constexpr JsonField<UserTerms> kTermsFields[] = {
    {"pub", [](JsonReader& json, UserTerms& t) { json.read(t.publish, kPermission); }},
    {"sub", [](JsonReader& json, UserTerms& t) { json.read(t.subscribe, kPermission); }},
    {"resp", [](JsonReader& json, UserTerms& t) { json.read(t.responses, kResponses); }},
    {"src", [](JsonReader& json, UserTerms& t) { read_sources(json, t.sources); }},
    {"times", [](JsonReader& json, UserTerms& t) { json.read(t.times, kTimeRange, false); }},
    {"times_location", [](JsonReader& json, UserTerms& t) { json.read(t.times_location); }},
    {"subs", [](JsonReader& json, UserTerms& t) { json.read(t.max_subscriptions); }},
    {"data", [](JsonReader& json, UserTerms& t) { json.read(t.max_data); }},
    {"payload", [](JsonReader& json, UserTerms& t) { json.read(t.max_payload); }},
    {"bearer_token", [](JsonReader& json, UserTerms& t) { json.read(t.bearer); }},
    {"proxy_required", [](JsonReader& json, UserTerms& t) { json.read(t.proxy_required); }},
    {"allowed_connection_types",
     [](JsonReader& json, UserTerms& t) { json.read(t.connection_types); }},
};
constexpr JsonShape<UserTerms> kTerms{"User", kTermsFields};

Error bad_user(std::string text) {
  return {Errc::invalid_argument, 0, "jwt::decode_user", std::move(text)};
}

// Parses a CIDR range such as "10.0.0.0/8". Returns nullopt for invalid text.
std::optional<IpBlock> range_of(const std::string& source) {
  return source.find('/') == std::string::npos ? std::nullopt : IpBlock::parse(source);
}

// "15:04:05" as seconds of the day.
std::optional<int64_t> time_of_day(std::string_view text) {
  std::array<int64_t, 3> parts{};
  size_t part = 0, digits = 0;
  for (const char c : text) {
    if (c == ':' && digits > 0 && part < 2) {
      ++part;
      digits = 0;
    } else if (proto::is_digit(c) && ++digits <= 2) {
      parts[part] = parts[part] * 10 + (c - '0');
    } else {
      return std::nullopt;
    }
  }
  if (part != 2 || digits != 2 || parts[0] > 23 || parts[1] > 59 || parts[2] > 59)
    return std::nullopt;
  return parts[0] * 3600 + parts[1] * 60 + parts[2];
}

// The values of tags "name:value".
std::vector<std::string> values_of(const std::vector<std::string>& tags, std::string_view name) {
  std::vector<std::string> values;
  const std::string prefix = proto::lowered(name) + ':';
  for (const std::string& tag : tags)
    if (tag.starts_with(prefix)) values.push_back(tag.substr(prefix.size()));
  return values;
}

// The maximum number of subjects that a template expands to, over all its tags.
constexpr size_t kMaxSubjects = 4096;

struct TemplatePart {
  std::string text;  // "{{...}}"
  std::vector<std::string> values;
};

// The values of a function in a template; nothing: there is no such function.
std::optional<std::vector<std::string>> call(std::string_view function,
                                             const TemplateValues& values, bool deny) {
  const std::string name = proto::lowered(function);
  // With a wildcard for its name, a user would be allowed the subjects of all others.
  if (name == "name()" && !deny && proto::has_wildcard(values.name))
    return std::vector<std::string>();
  if (name == "name()") return {{values.name}};
  if (name == "subject()") return {{values.subject}};
  if (name == "account-name()") return {{values.account_name}};
  if (name == "account-subject()") return {{values.account_subject}};
  for (const auto& [prefix, tags] :
       {std::pair(std::string_view("tag("), &values.tags),
        std::pair(std::string_view("account-tag("), &values.account_tags)})
    if (name.starts_with(prefix) && name.ends_with(')'))
      return values_of(
          *tags, std::string_view(name).substr(prefix.size(), name.size() - prefix.size() - 1));
  return std::nullopt;
}

std::string without_outer_blanks(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return std::string(text);
}

void replace_all(std::string& text, std::string_view what, std::string_view by) {
  for (size_t at = 0; (at = text.find(what, at)) != std::string::npos; at += by.size())
    text.replace(at, what.size(), by);
}

// Appends the expansions of `pattern`. Returns why the user cannot log in, or an empty string.
std::string fill_in(const std::string& pattern, const TemplateValues& values, bool deny,
                    std::vector<std::string>& out) {
  std::vector<TemplatePart> parts;
  size_t count = 1;
  for (size_t at = 0; (at = pattern.find("{{", at)) != std::string::npos;) {
    const size_t end = pattern.find("}}", at);
    if (end == std::string::npos) break;
    std::string text = pattern.substr(at, end + 2 - at);
    at = end + 2;
    auto found =
        call(without_outer_blanks(std::string_view(text).substr(2, text.size() - 4)), values, deny);
    if (!found) return "the template " + proto::quoted(text) + " has no meaning";
    if (found->empty() && deny) return "no tag gives " + proto::quoted(text) + " a value";
    if (found->empty()) return {};
    count *= found->size();
    if (count > kMaxSubjects) return "a template expands to too many subjects";
    parts.push_back({std::move(text), std::move(*found)});
  }
  if (out.size() + count > kMaxSubjects && !parts.empty())
    return "a template expands to too many subjects";
  for (size_t i = 0; i < count; ++i) {
    std::string subject = pattern;
    // Enumerates the combinations; the last function's value varies fastest.
    size_t rest = i;
    for (auto part = parts.rbegin(); part != parts.rend(); ++part) {
      replace_all(subject, part->text, part->values[rest % part->values.size()]);
      rest /= part->values.size();
    }
    if (!deny && becomes_reserved(pattern, subject)) continue;
    if (parts.empty() || proto::is_valid_subject(subject))
      out.push_back(std::move(subject));
    else if (deny)
      return "a template expands to an invalid subject";
  }
  return {};
}

// Returns nullopt for an unknown time zone.
std::optional<proto::TimeZone> zone_of(const std::string& name) {
  return system_time_zone(name.empty() ? std::string_view("Local") : name);
}

}  // namespace

std::optional<Permissions> UserTerms::permissions() const {
  if (publish == SubjectPermissions() && subscribe == SubjectPermissions() && !responses)
    return std::nullopt;
  Permissions p;
  p.publish = publish;
  p.subscribe = subscribe;
  if (!responses) return p;
  p.max_responses = responses->max == 0 ? 1 : std::max<int64_t>(responses->max, -1);
  if (responses->ttl_ns != 0) p.responses_expire_ns = responses->ttl_ns;
  return p;
}

std::string read_terms(std::string_view text, UserTerms& out) {
  JsonReader json(text, false);
  json.read(out, kTerms);
  return json.fault();
}

std::string fault_of(const UserTerms& terms, bool templates) {
  for (const auto& [list, queues] : {std::pair(&terms.publish, false), {&terms.subscribe, true}})
    for (const auto* rules : {&list->allow, &list->deny})
      for (const std::string& rule : *rules)
        if (!(templates && rule.find("{{") != std::string::npos) && !is_valid_rule(rule, queues))
          return proto::quoted(rule) + " is not a valid subject";
  for (const std::string& source : terms.sources)
    if (!range_of(source)) return proto::quoted(source) + " is not a CIDR range";
  for (const TimeRange& range : terms.times)
    if (!time_of_day(range.start) || !time_of_day(range.end))
      return "invalid time range: " + proto::quoted(range.start) + " to " +
             proto::quoted(range.end);
  if (!terms.times_location.empty() && !zone_of(terms.times_location))
    return "there is no time zone " + proto::quoted(terms.times_location);
  return {};
}

Result<UserClaims> decode_user(std::string_view token) {
  Result<Claims> claims = decode(token, kUser);
  if (!claims) return claims.take_error();
  UserClaims user;
  user.claims = std::move(claims).value();
  // A missing limit means no limit in version 1, and 0 in version 2.
  if (user.claims.version == 1)
    user.terms.max_subscriptions = user.terms.max_data = user.terms.max_payload = -1;
  std::string fault = read_terms(user.claims.nats, user.terms);
  if (fault.empty()) fault = fault_of(user.terms);
  if (!fault.empty()) return bad_user("the JWT of a user: " + fault);
  const std::string& account = user.claims.issuer_account;
  if (!account.empty() && !nkey::is_public(account, nkey::Kind::account))
    return bad_user("the JWT of a user names an invalid account key");
  user.claims.nats.clear();  // already parsed
  return user;
}

bool source_allowed(const UserTerms& terms, const std::string& host) {
  if (terms.sources.empty()) return true;
  const std::optional<IpAddress> address = IpAddress::parse(host);
  return address && std::ranges::any_of(terms.sources, [&address](const std::string& source) {
           const std::optional<IpBlock> range = range_of(source);
           return range && range->first.is_v4() == address->is_v4() && range->contains(*address);
         });
}

std::optional<int64_t> allowed_until(const UserTerms& terms, int64_t now) {
  if (terms.times.empty()) return INT64_MAX;
  const std::optional<proto::TimeZone> zone = zone_of(terms.times_location);
  if (!zone) return std::nullopt;
  const int64_t local = now + zone->at(now).utc_offset_s;
  const int64_t today = local - ((local % kDay) + kDay) % kDay;
  std::optional<int64_t> until;
  for (const TimeRange& range : terms.times) {
    const std::optional<int64_t> from = time_of_day(range.start), to = time_of_day(range.end);
    if (!from || !to) return std::nullopt;
    const int64_t time = local - today;
    int64_t end = today + *to;
    if (*from > *to) {
      if (time >= *from)
        end += kDay;
      else if (time >= *to)
        continue;
    } else if (time < *from || time >= *to) {
      continue;
    }
    // The UTC offset may change before then.
    const int64_t guess = end - zone->at(now).utc_offset_s;
    until = std::max(until.value_or(INT64_MIN), end - zone->at(guess).utc_offset_s);
  }
  return until;
}

Result<UserTerms> filled_in(UserTerms terms, const TemplateValues& values) {
  for (SubjectPermissions* side : {&terms.publish, &terms.subscribe}) {
    const bool limited = !side->allow.empty();
    WideRules allowed;
    for (std::vector<std::string>* list : {&side->allow, &side->deny})
      for (const std::string& pattern : std::exchange(*list, {})) {
        const size_t before = list->size();
        if (std::string fault = fill_in(pattern, values, list == &side->deny, *list);
            !fault.empty())
          return Error{Errc::invalid_argument, 0, "jwt::filled_in", std::move(fault)};
        if (list == &side->allow) allowed.add(pattern, std::span(*list).subspan(before));
      }
    allowed.deny_reserved(side->deny);
    // An empty list would allow everything.
    if (limited && side->allow.empty()) side->deny.emplace_back(">");
  }
  return terms;
}

}  // namespace pipit::jwt

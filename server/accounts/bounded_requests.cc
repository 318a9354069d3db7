#include "server/accounts/bounded_requests.h"

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <utility>
#include <vector>

#include "pipit/result.h"
#include "protocol/rfc3339.h"
#include "protocol/sender_headers.h"
#include "protocol/subject.h"

namespace pipit {
namespace {

std::string_view without_tokens(std::string_view subject, size_t count) {
  for (; count > 0; --count) {
    const size_t dot = subject.find('.');
    subject = dot == std::string_view::npos ? std::string_view() : subject.substr(dot + 1);
  }
  return subject;
}

bool starts_with_any(std::string_view text, std::initializer_list<std::string_view> prefixes) {
  return std::ranges::any_of(prefixes,
                             [text](std::string_view one) { return text.starts_with(one); });
}

// What follows "$JS.API." or "$JS.DOMAIN.API."; empty for other subjects.
std::string_view api_endpoint_of(std::string_view subject) {
  if (subject.starts_with("$JS.API.") && !subject.starts_with("$JS.API.API."))
    return without_tokens(subject, 2);
  return without_tokens(subject, 2).starts_with("API.") ? without_tokens(subject, 3) : "";
}

// The subject from the name of the consumer on, if it is a pull, an acknowledgement or an answer to flow control. Else empty.
std::string_view used_consumer_in(std::string_view subject, std::string_view endpoint) {
  if (endpoint.starts_with("CONSUMER.MSG.NEXT.")) return without_tokens(endpoint, 4);
  const bool is_ack = subject.starts_with("$JS.ACK.");
  if (!is_ack && !subject.starts_with("$JS.FC.")) return {};
  // The long forms of nats-server have a domain and an account before the stream.
  const bool is_long = proto::count_tokens(subject) > (is_ack ? 9 : 5);
  return without_tokens(subject, is_long ? 5 : 3);
}

// True if the permission for `permitted`, which ends with `tail`, covers only this consumer.
bool is_granted_by_name(std::string_view permitted, std::string_view tail,
                        const PermissionSet& rights) {
  if (!permitted.ends_with(tail) || !rights.may_publish(permitted)) return false;
  std::string other(permitted);
  other.insert(permitted.size() - tail.size(), "/");  // no name of a consumer has it
  return !rights.may_publish(other);
}

}  // namespace

std::string requester_of(std::string_view subject, std::string_view permitted,
                         std::string_view identity, const PermissionSet& rights) {
  PIPIT_ASSERT(rights.bounds_replies());
  if (!subject.starts_with("$JS.")) return {};
  const std::string_view endpoint = api_endpoint_of(subject);
  const bool needs_limits =
      endpoint.starts_with("CONSUMER.")
          ? !starts_with_any(without_tokens(endpoint, 1), {"MSG.NEXT.", "INFO.", "NAMES.", "LIST."})
          : starts_with_any(endpoint, {"STREAM.CREATE.", "STREAM.UPDATE.", "STREAM.RESTORE.",
                                       "STREAM.SNAPSHOT.", "PIPIT."});
  if (needs_limits) {
    std::vector<std::string> rules = rights.reply();
    if (starts_with_any(endpoint, {"STREAM.CREATE.", "STREAM.UPDATE."}))
      rights.add_read_rules(rules);
    return proto::BoundedUser::header_value_of(identity, rights.max_consumers(), rules);
  }
  const std::string_view tail = used_consumer_in(subject, endpoint);
  if (tail.empty() || is_granted_by_name(permitted, tail, rights)) return {};
  return proto::BoundedUser::header_value_of(identity, 0, {});
}

bool may_name_destinations(std::string_view subject) {
  constexpr std::string_view kEndpoints[] = {".CONSUMER.CREATE.", ".CONSUMER.DURABLE.CREATE.",
                                             ".STREAM.CREATE.",   ".STREAM.UPDATE.",
                                             ".STREAM.RESTORE.",  ".STREAM.SNAPSHOT."};
  const auto contains = [subject](std::string_view part) { return subject.contains(part); };
  // All of them have these letters, so most subjects need only one search.
  return contains("REA") && std::ranges::any_of(kEndpoints, contains);
}

bool needs_permit(std::string_view subject) {
  // An acknowledgement may be a pull request, too.
  if (subject.starts_with("$JS.ACK.")) return true;
  const std::string_view endpoint = subject.starts_with("$JS.") ? api_endpoint_of(subject) : "";
  // A direct get with a key in its subject cannot request a batch.
  return starts_with_any(endpoint,
                         {"CONSUMER.CREATE.", "CONSUMER.DURABLE.CREATE.", "CONSUMER.MSG.NEXT."}) ||
         (endpoint.starts_with("DIRECT.GET.") && proto::count_tokens(endpoint) == 3);
}

bool is_lasting_schedule(std::string_view headers, int64_t now_ns) {
  constexpr std::string_view kAt = "@at ";
  bool is_later = false, has_source = false;
  for (proto::LenientHeaders lines(headers); lines.next();) {
    const std::string_view value = lines.value();
    has_source |= lines.is("Nats-Schedule-Source") && !value.empty();
    if (!lines.is("Nats-Schedule") || value.empty()) continue;
    if (!value.starts_with(kAt)) return true;
    std::string fault;
    const std::optional<proto::Timestamp> time =
        proto::parse_rfc3339(value.substr(kAt.size()), fault);
    is_later |= time && time->unix_ns() > now_ns;
  }
  return is_later && has_source;
}

std::string permit_of_rate(std::string_view headers, std::string_view name,
                           proto::Permit::Rate rate) {
  proto::Permit permit = proto::Permit::of(headers, name).value_or(proto::Permit());
  permit.rate = std::move(rate);
  return permit.text();
}

}  // namespace pipit

#include "server/broker/domain_prefix.h"

#include <algorithm>
#include <utility>

#include "pipit/result.h"

namespace pipit {
namespace {

constexpr std::string_view kReal = "$JS.API.";
// What JetStream's API begins with; what is published as it is, too.
constexpr std::string_view kEndpoints[] = {"STREAM.", "CONSUMER.", "DIRECT.", "META.",
                                           "SERVER.", "ACCOUNT.",  "PIPIT."};
constexpr std::string_view kStores[] = {"$KV.", "$OBJ."};

bool begins_with_one(std::string_view rest, const auto& names) {
  return std::ranges::any_of(names, [&](std::string_view name) {
    return rest.starts_with(name) && rest.size() > name.size();
  });
}

}  // namespace

DomainPrefix::DomainPrefix(std::string_view domain) {
  if (!domain.empty()) prefix_.append("$JS.").append(domain).append(".API.");
}

proto::Message DomainPrefix::resolve(const proto::Message& message) const {
  PIPIT_ASSERT(covers(message.subject));
  proto::Message real = message;
  const std::string_view rest = message.subject.substr(prefix_.size());
  if (begins_with_one(rest, kStores)) {
    real.subject = rest;
  } else if (rest == "INFO" || begins_with_one(rest, kEndpoints)) {
    // Shorter by the domain and a dot, so there is room in front of the rest.
    char* const begin = const_cast<char*>(rest.data()) - kReal.size();
    std::ranges::copy(kReal, begin);
    real.subject = {begin, kReal.size() + rest.size()};
  }
  return real;
}

std::string DomainPrefix::resolved(std::string_view subject) const {
  std::string text(subject);
  proto::Message message;
  message.subject = text;
  return std::string(resolve(message).subject);
}

std::vector<SubjectMapping> mappings_into_domain(std::string_view domain) {
  std::vector<SubjectMapping> all;
  const auto add = [&](std::string_view real_prefix, const std::string& rest) {
    SubjectMapping& mapping = all.emplace_back();
    mapping.from = std::string(real_prefix) + rest;
    mapping.targets.emplace_back().subject = "$JS." + std::string(domain) + ".API." + rest;
  };
  add(kReal, "INFO");
  for (const std::string_view endpoint : kEndpoints) add(kReal, std::string(endpoint) + '>');
  for (const std::string_view store : kStores) add({}, std::string(store) + '>');
  return all;
}

void add_default_domain(const Options& options, AccountOptions& account) {
  const auto found = options.default_js_domain.find(account.name);
  if (found == options.default_js_domain.end() || found->second.empty()) return;
  // The JWT of an account allows JetStream on all servers, also on those that have none.
  if (options.jetstream.enabled && account.jetstream.enabled) return;
  for (SubjectMapping& mapping : mappings_into_domain(found->second))
    account.mappings.push_back(std::move(mapping));
}

bool shares_api_with_hub(const Options& options, const std::string& account) {
  const auto found = options.default_js_domain.find(account);
  return found != options.default_js_domain.end() && found->second.empty();
}

}  // namespace pipit

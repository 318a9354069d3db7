#include "server/accounts/mapping.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "protocol/sha256.h"
#include "protocol/subject.h"

namespace pipit {
namespace {

// nats-server's hash of an account's name: the first bytes of its SHA-256 as digits of base 62.
std::string account_hash(std::string_view name) {
  constexpr std::string_view kDigits =
      "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
  constexpr size_t kSize = 8;
  const std::string hex = proto::sha256_hex(name);
  std::string hash;
  for (size_t i = 0; i < kSize; ++i) {
    const auto byte = static_cast<unsigned char>(*proto::hex_byte(hex.substr(2 * i, 2)));
    hash += kDigits[byte % kDigits.size()];
  }
  return hash;
}

// The name of a function without arguments, or nothing: "{{ Account-Hash ( ) }}".
std::optional<std::string> bare_function(std::string_view token) {
  if (token.size() <= 4 || !token.starts_with("{{") || !token.ends_with("}}")) return std::nullopt;
  std::string text;
  for (const char c : token.substr(2, token.size() - 4))
    if (c != ' ' && c != '\t') text += c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  return text;
}

}  // namespace

std::string expand_account_hash(std::string_view subject, std::string_view account,
                                std::string_view exporter, std::string& fault,
                                std::string_view leaf_remote) {
  if (subject.find("{{") == std::string_view::npos) return std::string(subject);
  std::string out;
  for (size_t begin = 0; begin <= subject.size();) {
    const size_t end = std::min(subject.find('.', begin), subject.size());
    const std::string_view token = subject.substr(begin, end - begin);
    if (begin > 0) out += '.';
    begin = end + 1;
    const std::optional<std::string> function = bare_function(token);
    if (function && function->starts_with("account-hash")) {
      const std::string_view other = *function == "account-hash-import()" ? exporter
                                     : *function == "account-hash-leaf-remote()"
                                         ? leaf_remote
                                         : std::string_view();
      if (*function == "account-hash()" || !other.empty()) {
        out += account_hash(other.empty() ? account : other);
        continue;
      }
      fault = "invalid mapping destination: function is not available in this context in ";
      fault += token;
    }
    out += token;
  }
  return out;
}

std::string Mappings::fault_of(const SubjectMapping& mapping, std::string_view account) {
  std::string fault;
  const std::string from = expand_account_hash(mapping.from, account, {}, fault);
  if (!fault.empty()) return fault;
  if (!proto::is_valid_subject(from)) return proto::quoted(from) + " is not a valid subject";
  std::set<std::string> seen;
  std::map<std::string_view, uint32_t> sums;
  for (const MappingTarget& target : mapping.targets) {
    const std::string to = expand_account_hash(target.subject, account, {}, fault);
    if (!fault.empty()) return fault;
    if (to.empty()) return "a mapping needs a destination";
    if (!seen.insert(to).second) return "duplicate entry for " + proto::quoted(to);
    if (target.weight > 100) return "individual weights need to be <= 100";
    if ((sums[target.cluster] += target.weight) > 100) return "total weight needs to be <= 100";
    if (fault = proto::check_mapping(from, to); !fault.empty()) return fault;
  }
  return fault;
}

Mappings::Mappings(const std::vector<SubjectMapping>& mappings, std::string_view account) {
  std::string fault;
  for (const SubjectMapping& given : mappings) {
    Mapping made{expand_account_hash(given.from, account, {}, fault), {}, 100};
    uint32_t sum = 0;
    for (const MappingTarget& target : given.targets) {
      const std::string to = expand_account_hash(target.subject, account, {}, fault);
      // If the source is among the targets, the rest to 100 percent is dropped, as in nats-server.
      if (to == made.from) made.kept_below = 0;
      if (!target.cluster.empty()) continue;
      auto transform = proto::SubjectTransform::make(made.from, to, fault);
      PIPIT_ASSERT(transform.has_value());
      made.targets.push_back({std::move(*transform), sum += target.weight});
    }
    mappings_.push_back(std::move(made));
  }
}

const Mappings::Mapping* Mappings::find(std::string_view subject) const {
  const auto found = std::ranges::find_if(mappings_, [subject](const Mapping& mapping) {
    return mapping.from == subject || proto::matches(mapping.from, subject);
  });
  return found == mappings_.end() ? nullptr : &*found;
}

std::vector<std::string> Mappings::targets_of(std::string_view subject) const {
  std::vector<std::string> subjects;
  uint64_t state = 0;
  if (const Mapping* const found = find(subject))
    for (const Target& target : found->targets)
      target.transform.apply_to_pattern(subject, subjects.emplace_back(), state);
  return subjects;
}

bool Mappings::apply(std::string_view subject, std::string& out, Random& random) const {
  const Mapping* const found = find(subject);
  if (found == nullptr) return false;
  out.clear();
  const bool certain = found->targets.size() == 1 && found->targets[0].below == 100;
  const uint64_t pick = certain ? 0 : random.below(100);
  for (const Target& target : found->targets) {
    if (pick >= target.below) continue;
    uint64_t state = random.next();
    target.transform.apply_to_pattern(subject, out, state);
    return true;
  }
  if (pick < found->kept_below) out = subject;
  return true;
}

}  // namespace pipit

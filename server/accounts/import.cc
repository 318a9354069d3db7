#include "server/accounts/import.h"

#include <algorithm>

#include "protocol/subject.h"

namespace pipit {

std::string intersection(std::string_view a, std::string_view b) {
  proto::Tokens one, other;
  if (!one.split(a) || !other.split(b)) return {};
  std::string both;
  for (size_t i = 0; i < one.size() || i < other.size(); ++i) {
    const bool one_ends = i + 1 >= one.size() && one[one.size() - 1] == ">";
    const bool other_ends = i + 1 >= other.size() && other[other.size() - 1] == ">";
    // One pattern has run out of tokens without ending in '>'.
    if ((i >= one.size() && !one_ends) || (i >= other.size() && !other_ends)) return {};
    std::string_view token;
    if (one_ends && other_ends) {
      token = i >= one.size() ? other[i] : i >= other.size() ? one[i] : ">";
    } else {
      const std::string_view left = one_ends ? "*" : one[i], right = other_ends ? "*" : other[i];
      if (left != right && left != "*" && right != "*") return {};
      token = left == "*" ? right : left;
    }
    if (i > 0) both += '.';
    both += token;
    if (token == ">") break;
  }
  return both;
}

std::string StreamRoute::name_here(std::string_view there) const {
  if (!here) return local == subject ? std::string(there) : local;
  std::string name;
  uint64_t unused = 0;
  here->apply_to_pattern(there, name, unused);
  return name;
}

std::string StreamRoute::to_listen_to(std::string_view pattern) const {
  // A subscription is compared with every import, and most first differ within a literal token.
  const auto [left, right] =
      std::mismatch(pattern.begin(), pattern.end(), local.begin(), local.end());
  const auto is_wildcard = [](char c) { return c == '*' || c == '>'; };
  if (left != pattern.end() && right != local.end() && !is_wildcard(*left) &&
      !is_wildcard(*right) && (left == pattern.begin() || !is_wildcard(left[-1])))
    return {};
  const std::string both = intersection(pattern, local);
  if (both.empty()) return {};
  if (!back) return local == subject ? both : subject;
  std::string there;
  uint64_t unused = 0;
  back->apply_to_pattern(both, there, unused);
  return there;
}

std::string ServiceRoute::name_there(std::string_view published) const {
  if (as_published) return std::string(published);
  if (!there) return subject;
  std::string name;
  uint64_t unused = 0;
  there->apply_to_pattern(published, name, unused);
  return name;
}

}  // namespace pipit

#include "protocol/sorted_subjects.h"

#include <initializer_list>

namespace pipit::proto {
namespace {

// Returns the lowest string after all that start with `branch`, which ends in a dot. Empty for the root.
std::string end_of_branch(std::string_view branch) {
  std::string end(branch);
  if (!end.empty()) ++end.back();
  return end;
}

// The lowest key above `branch` + `rest` whose next token after `branch` can stand for `wanted`.
std::string next_in_branch(std::string_view branch, std::string_view rest,
                           std::string_view wanted) {
  std::string lowest;
  for (const std::string_view token : {wanted, std::string_view("*"), std::string_view(">")}) {
    // Other tokens can lie between a token itself and the keys below it: "a", "a-b", "a.c".
    std::string start(token);
    if (start <= rest) start += '.';
    if (start > rest && (lowest.empty() || start < lowest)) lowest = start;
  }
  return lowest.empty() ? end_of_branch(branch) : std::string(branch) + lowest;
}

}  // namespace

std::optional<std::string> skip_unless_colliding(std::string_view key, std::string_view pattern) {
  for (size_t at = 0;;) {
    const std::string_view rest = key.substr(at), token = rest.substr(0, rest.find('.')),
                           wanted = pattern.substr(0, pattern.find('.'));
    if (token == ">" || wanted == ">") return std::nullopt;
    if (token != wanted && token != "*" && wanted != "*")
      return next_in_branch(key.substr(0, at), rest, wanted);
    const bool key_ends = token.size() == rest.size(),
               pattern_ends = wanted.size() == pattern.size();
    if (key_ends && pattern_ends) return std::nullopt;
    if (key_ends) return std::string(key) + '\0';
    at += token.size() + 1;
    if (pattern_ends) return end_of_branch(key.substr(0, at));
    pattern.remove_prefix(wanted.size() + 1);
  }
}

}  // namespace pipit::proto

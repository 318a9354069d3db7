// Searches a sorted map or multimap whose keys are subjects, with or without wildcards. Pure.
//
// The search jumps over the keys that differ from the pattern in a token. So it costs a few lookups for each branch that
// a wildcard opens, however many keys lie below the other branches.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace pipit::proto {

// Returns nullopt if `key` and `pattern` overlap. Otherwise returns a lower bound for the next key
// that may overlap, or an empty string if no greater key can.
std::optional<std::string> skip_unless_colliding(std::string_view key, std::string_view pattern);

// Calls `visit(entry)` in the order of the keys for those that have a subject in common with `pattern`, until it returns
// true. Returns whether it did. It begins at the key `from`.
template <class Map, class Visit>
bool find_colliding(Map& sorted, std::string_view pattern, const Visit& visit,
                    const std::string& from = {}) {
  for (auto at = from.empty() ? sorted.begin() : sorted.lower_bound(from); at != sorted.end();) {
    const std::optional<std::string> next = skip_unless_colliding(at->first, pattern);
    if (!next && visit(*at)) return true;
    if (next && next->empty()) break;
    ++at;
    if (next && at != sorted.end() && at->first < *next) at = sorted.lower_bound(*next);
  }
  return false;
}

}  // namespace pipit::proto

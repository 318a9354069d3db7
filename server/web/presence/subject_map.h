// Searches in an ordered map whose keys are subjects. The map needs a comparator that takes string views. `visit` gets an
// element, and must not add or remove any.
#pragma once
#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/subject.h"

namespace pipit::presence {

// Visits the literal keys that `pattern` matches, in their order from `from` on, while `visit` returns true.
template <class Map, class Visit>
void for_each_matching(Map& map, std::string_view pattern, std::string_view from,
                       const Visit& visit) {
  const std::string_view prefix = proto::literal_prefix(pattern);
  const bool is_literal = !proto::has_wildcard(pattern);
  for (auto at = map.lower_bound(std::max(prefix, from));
       at != map.end() && (is_literal ? at->first == pattern : at->first.starts_with(prefix)); ++at)
    if (proto::matches(pattern, at->first) && !visit(*at)) return;
}

// Visits the keys that match the literal `subject`. It walks the map like a trie, so other keys cost nearly nothing.
template <class Map, class Visit>
void for_each_covering(Map& map, std::string_view subject, const Visit& visit) {
  if (map.empty()) return;
  const auto visit_key = [&map, &visit](const std::string& key) {
    if (const auto found = map.find(key); found != map.end()) visit(*found);
  };
  std::vector<std::string> prefixes(1);  // of keys, which match the tokens so far
  while (!prefixes.empty()) {
    const size_t dot = subject.find('.');
    std::vector<std::string> longer;
    for (const std::string& prefix : prefixes) {
      visit_key(prefix + '>');
      for (const std::string_view token : {subject.substr(0, dot), std::string_view("*")}) {
        std::string key = std::string(prefix).append(token);
        if (dot == std::string_view::npos)
          visit_key(key);
        else if (const auto next = map.lower_bound(key += '.');
                 next != map.end() && next->first.starts_with(key))
          longer.push_back(std::move(key));
      }
    }
    prefixes = std::move(longer);
    subject.remove_prefix(dot + 1);
  }
}

}  // namespace pipit::presence

// PatternSet: subjects with and without wildcards, asked all at once whether one of them takes a
// subject. That costs no more than a walk along their tokens, however many there are.
#pragma once
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "jetstream/store/store.h"

namespace pipit::js {

// Subjects that `pattern` takes; empty: all. The pattern has to outlive the filter.
store::SubjectFilter filter_of(std::string_view pattern);

// The text for SubjectFilter::patterns. Empty if they are too many to shorten a search.
std::string pattern_lines(const std::vector<std::string>& patterns);

class PatternSet {
 public:
  PatternSet() : nodes_(1) {}
  // One that is no valid subject takes nothing.
  void add(std::string_view pattern);
  // Requires: no empty token.
  bool takes(std::string_view subject) const;

 private:
  // What patterns have in common up to a token; others are named by their place. 0: none.
  struct Hash {
    using is_transparent = void;
    size_t operator()(std::string_view token) const { return std::hash<std::string_view>()(token); }
  };
  struct Node {
    std::unordered_map<std::string, uint32_t, Hash, std::equal_to<>> tokens;
    uint32_t any = 0;                 // behind '*'
    bool ends = false, rest = false;  // a pattern ends here; one goes on with '>'
  };
  std::vector<Node> nodes_;  // the first is the root
};

}  // namespace pipit::js

#include "jetstream/setup/pattern_set.h"

#include "pipit/result.h"
#include "protocol/subject.h"

namespace pipit::js {

void PatternSet::add(std::string_view pattern) {
  proto::Tokens tokens;
  if (!proto::is_valid_subject(pattern) || !tokens.split(pattern)) return;
  uint32_t at = 0;
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (tokens[i] == ">") {
      nodes_[at].rest = true;
      return;
    }
    uint32_t& next = tokens[i] == "*" ? nodes_[at].any : nodes_[at].tokens[std::string(tokens[i])];
    if (next == 0) {
      next = static_cast<uint32_t>(nodes_.size());
      at = next;
      nodes_.emplace_back();
    } else {
      at = next;
    }
  }
  nodes_[at].ends = true;
}

bool PatternSet::takes(std::string_view subject) const {
  PIPIT_ASSERT(!subject.empty() && subject.find("..") == std::string_view::npos);
  struct Way {
    uint32_t node = 0;  // 0: no pattern goes on like this
    size_t dot = 0;     // the end of the token that has led there
  };
  std::vector<Way> others;  // where a pattern has '*' and another one the token itself
  uint32_t at = 0;
  for (size_t from = 0;;) {
    const Node& node = nodes_[at];
    if (node.rest) return true;
    const size_t dot = subject.find('.', from);
    const auto found = node.tokens.find(subject.substr(from, dot - from));
    Way way{found == node.tokens.end() ? node.any : found->second, dot};
    if (way.node != node.any && node.any != 0) others.push_back({node.any, dot});
    while (way.node == 0 || way.dot == std::string_view::npos) {
      if (way.node != 0 && nodes_[way.node].ends) return true;
      if (others.empty()) return false;
      way = others.back();
      others.pop_back();
    }
    at = way.node;
    from = way.dot + 1;
  }
}

std::string pattern_lines(const std::vector<std::string>& patterns) {
  constexpr size_t kMostLines = 32;  // the store takes a pass over its token index for each
  std::string lines;
  if (patterns.size() > kMostLines) return lines;
  for (const std::string& pattern : patterns)
    lines.append(lines.empty() ? "" : "\n").append(pattern);
  return lines;
}

store::SubjectFilter filter_of(std::string_view pattern) {
  store::SubjectFilter filter;
  if (pattern.empty() || pattern == ">") return filter;
  if (!proto::has_wildcard(pattern)) {
    filter.literal = pattern;
    return filter;
  }
  filter.matches = [pattern](std::string_view subject) { return proto::matches(pattern, subject); };
  filter.prefix = proto::literal_prefix(pattern);
  filter.prefix_is_all = pattern.ends_with('>') && filter.prefix.size() + 1 == pattern.size();
  filter.name = pattern;
  if (!filter.prefix_is_all) filter.patterns = pattern;
  return filter;
}

}  // namespace pipit::js

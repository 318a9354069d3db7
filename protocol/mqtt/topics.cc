#include "protocol/mqtt/topics.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "pipit/result.h"
#include "protocol/ascii.h"
#include "protocol/mqtt/packet.h"

namespace pipit::proto::mqtt {
namespace {

// Characters that rule out the simple conversion between '/' and '.'.
constexpr std::string_view kOddInTopics = ". \t\n\f\r%*>+#";
constexpr std::string_view kOddInSubjects = "/%*>+#";

constexpr std::array<bool, 256> table_of(std::string_view odd, bool beyond_ascii) {
  std::array<bool, 256> table{};
  for (const char c : odd) table[static_cast<uint8_t>(c)] = true;
  for (size_t i = 0; i < ' '; ++i) table[i] = true;
  table[0x7f] = true;
  if (beyond_ascii)
    for (size_t i = 0x80; i < table.size(); ++i) table[i] = true;
  return table;
}
constexpr std::array<bool, 256> kTopicTable = table_of(kOddInTopics, false);
constexpr std::array<bool, 256> kSubjectTable = table_of(kOddInSubjects, true);

// What follows "/!" for each character. Only the filters of sessions that an earlier version has stored contain these.
constexpr std::pair<char, char> kLetters[] = {{'\t', 't'}, {'\n', 'n'}, {'\f', 'f'}, {'\r', 'r'}};

template <class Visit>
void for_each_part(std::string_view text, char separator, Visit&& visit) {
  for (;;) {
    const size_t end = text.find(separator);
    visit(text.substr(0, end));
    if (end == text.npos) return;
    text.remove_prefix(end + 1);
  }
}

// Applies the rules in topics.h, except for %XX.
void append_escaped(std::string& token, std::string_view level) {
  if (level.empty()) {
    token += '/';
  } else if (level == "*" || level == ">") {
    token.append("/").append(level);
  } else {
    for (const char c : level) {
      const auto* const letter = std::ranges::find(kLetters, c, &std::pair<char, char>::first);
      if (c == '.')
        token += "//";
      else if (c == ' ')
        token += "/_";
      else if (letter != std::end(kLetters))
        token.append("/!").push_back(letter->second);
      else
        token += c;
    }
  }
}

// Reverses append_escaped(). Returns false if that function cannot have produced the token.
bool unescape(std::string_view token, std::string& level) {
  level.clear();
  if (token == "/") return true;
  if (token == "/*" || token == "/>") {
    level = token.substr(1);
    return true;
  }
  for (size_t i = 0; i < token.size(); ++i) {
    if (token[i] != '/') {
      level += token[i];
      continue;
    }
    if (++i == token.size()) return false;
    if (token[i] == '/') {
      level += '.';
    } else if (token[i] == '_') {
      level += ' ';
    } else {
      return false;
    }
  }
  return token != "*" && token != ">" && level.find_first_of("+#") == level.npos && is_text(level);
}

std::string with_percents(std::string_view token) {
  const bool text = is_text(token);
  const bool wildcard = token == "*" || token == ">";
  std::string level;
  for (const char c : token) {
    const auto byte = static_cast<uint8_t>(c);
    const bool odd =
        c == '%' || c == '/' || c == '+' || c == '#' || byte < ' ' || byte == 0x7f || wildcard;
    if (!odd && (text || byte < 0x80))
      level += c;
    else
      append_percent_escape(level, c);
  }
  return level;
}

// Returns false if a '%' is not followed by two hexadecimal digits.
bool without_percents(std::string_view level, std::string& token) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  token.clear();
  for (size_t i = 0; i < level.size(); ++i) {
    if (level[i] != '%') {
      token += level[i];
      continue;
    }
    if (i + 2 >= level.size()) return false;
    const size_t high = kDigits.find(level[i + 1]), low = kDigits.find(level[i + 2]);
    if (high == kDigits.npos || low == kDigits.npos) return false;
    token += static_cast<char>(high << 4 | low);
    i += 2;
  }
  return true;
}

// Removes the repeats of "25" that follow every '%'. They do not change whether a token is plain.
std::string without_nesting(std::string_view token) {
  size_t shared = token.size();
  for (size_t at = token.find('%'); at != token.npos; at = token.find('%', at + 1)) {
    size_t size = 0;
    while (token.substr(at + 1 + size).starts_with("25")) size += 2;
    shared = std::min(shared, size);
  }
  std::string flat;
  for (size_t i = 0; i < token.size(); i += token[i] == '%' ? 1 + shared : 1) flat += token[i];
  return flat;
}

bool is_escaped_level(std::string_view level, std::string& token);

// True if append_escaped() produces the token from a `level` that stands for no other token.
bool is_plain_token(std::string_view token, std::string& level) {
  std::string other;
  return unescape(token, level) && !is_escaped_level(level, other);
}

// True if the level encodes a token that has no plain level. Any escape except %25 decides this in
// the next call, so the recursion is at most three calls deep.
bool is_escaped_level(std::string_view level, std::string& token) {
  if (level.find('%') == level.npos || !without_percents(level, token)) return false;
  constexpr std::string_view kNeverInTokens = ". \t\n\f\r";
  if (token == "*" || token == ">" || token.find_first_of(kNeverInTokens) != token.npos ||
      with_percents(token) != level)
    return false;
  std::string other;
  return !is_plain_token(without_nesting(token), other);
}

void append_token(std::string& subject, std::string_view level) {
  std::string token;
  if (is_escaped_level(level, token))
    subject += token;
  else
    append_escaped(subject, level);
}

std::string level_of_token(std::string_view token) {
  std::string level;
  return is_plain_token(token, level) ? level : with_percents(token);
}

}  // namespace

bool is_valid_topic(std::string_view topic) {
  return !topic.empty() && topic.find_first_of(std::string_view("+#\0", 3)) == topic.npos;
}

bool is_valid_filter(std::string_view filter) {
  if (filter.empty() || filter.find('\0') != filter.npos) return false;
  bool valid = true, ended = false;
  for_each_part(filter, '/', [&](std::string_view level) {
    valid = valid && !ended && (level.size() == 1 || level.find_first_of("+#") == level.npos);
    ended = ended || level == "#";
  });
  return valid;
}

bool is_simple_topic(std::string_view topic) {
  char before = '/';
  for (const char c : topic) {
    if (kTopicTable[static_cast<uint8_t>(c)] || (c == '/' && before == '/')) return false;
    before = c;
  }
  return before != '/';
}

bool is_simple_subject(std::string_view subject) {
  return std::ranges::none_of(subject,
                              [](char c) { return kSubjectTable[static_cast<uint8_t>(c)]; });
}

std::string subject_of_topic(std::string_view topic) {
  PIPIT_ASSERT(is_valid_topic(topic));
  std::string subject;
  if (is_simple_topic(topic)) {
    subject = topic;
    std::ranges::replace(subject, '/', '.');
    return subject;
  }
  for_each_part(topic, '/', [&](std::string_view level) {
    append_token(subject, level);
    subject += '.';
  });
  subject.pop_back();
  return subject;
}

std::string topic_of_subject(std::string_view subject) {
  std::string topic;
  if (subject == "/") return "%2F";  // an empty topic is invalid
  if (is_simple_subject(subject)) {
    topic = subject;
    std::ranges::replace(topic, '.', '/');
    return topic;
  }
  for_each_part(subject, '.', [&](std::string_view token) {
    topic += level_of_token(token);
    topic += '/';
  });
  topic.pop_back();
  return topic;
}

std::string filter_of_pattern(std::string_view pattern) {
  if (pattern == "/") return topic_of_subject(pattern);
  std::string filter;
  for_each_part(pattern, '.', [&](std::string_view token) {
    if (token == "*")
      filter += '+';
    else if (token == ">")
      filter += '#';
    else
      filter += level_of_token(token);
    filter += '/';
  });
  filter.pop_back();
  return filter;
}

std::string pattern_of_filter(std::string_view filter) {
  PIPIT_ASSERT(is_valid_filter(filter));
  std::string pattern;
  for_each_part(filter, '/', [&](std::string_view level) {
    if (level == "+")
      pattern += '*';
    else if (level == "#")
      pattern += '>';
    else
      append_token(pattern, level);
    pattern += '.';
  });
  pattern.pop_back();
  return pattern;
}

}  // namespace pipit::proto::mqtt

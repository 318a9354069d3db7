#include "protocol/subject.h"

#include <algorithm>
#include <array>

namespace pipit::proto {
namespace {

constexpr bool is_pwc(std::string_view token) { return token.size() == 1 && token[0] == '*'; }
constexpr bool is_fwc(std::string_view token) { return token.size() == 1 && token[0] == '>'; }

bool has_empty_token(std::string_view subject) {
  return subject.empty() || subject.front() == '.' || subject.back() == '.' ||
         subject.find("..") != subject.npos;
}

// Takes the tokens off a subject, front first.
class Cursor {
 public:
  explicit Cursor(std::string_view subject) : rest_(subject) {}
  // Has a last token been taken? An empty subject has one token, an empty one.
  bool done() const { return done_; }
  // A token of more than `max` bytes is cut there, and what follows it is no longer of use.
  std::string_view take(size_t max = std::string_view::npos) {
    const size_t end = std::min(rest_.size(), max);
    size_t n = 0;
    while (n < end && rest_[n] != '.') ++n;
    const std::string_view token = rest_.substr(0, n);
    done_ = n == rest_.size();
    rest_.remove_prefix(done_ ? n : n + 1);
    return token;
  }
  bool rest_has_empty_token() const { return !done_ && has_empty_token(rest_); }

 private:
  std::string_view rest_;
  bool done_ = false;
};

constexpr bool is_line_text(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\n' || c == '\f';
}

// A publish is checked byte by byte: what the bytes so far are is one of these, and a byte moves it
// to the next. The numbers are how far to shift a row of kMoves to find that.
enum Literal : uint32_t { kTokenBegins = 0, kLoneWildcard = 5, kInToken = 10, kBroken = 15 };

constexpr std::array<uint32_t, 256> kMoves = [] {
  std::array<uint32_t, 256> rows{};
  const auto row = [](Literal begins, Literal lone, Literal in) {
    return begins << kTokenBegins | lone << kLoneWildcard | in << kInToken | kBroken << kBroken;
  };
  for (size_t byte = 0; byte < rows.size(); ++byte) {
    const auto c = static_cast<char>(byte);
    rows[byte] = c == '.'               ? row(kBroken, kBroken, kTokenBegins)
                 : c == '*' || c == '>' ? row(kLoneWildcard, kInToken, kInToken)
                 : is_line_text(c)      ? row(kBroken, kBroken, kBroken)
                                        : row(kInToken, kInToken, kInToken);
  }
  return rows;
}();

}  // namespace

bool is_valid_subject(std::string_view subject) {
  for (Cursor cursor(subject); !cursor.done();) {
    const std::string_view token = cursor.take();
    if (token.empty() || (is_fwc(token) && !cursor.done())) return false;
  }
  return std::none_of(subject.begin(), subject.end(), is_line_text);
}

bool is_valid_literal(std::string_view subject) {
  uint32_t so_far = kTokenBegins;
  for (const char c : subject) so_far = (kMoves[static_cast<unsigned char>(c)] >> so_far) & 31;
  return so_far == kInToken;
}

std::string_view literal_prefix(std::string_view pattern) {
  const size_t n = pattern.size();
  for (size_t i = 0; i < n; ++i) {
    if (pattern[i] != '*' && pattern[i] != '>') continue;
    if ((i == 0 || pattern[i - 1] == '.') && (i + 1 == n || pattern[i + 1] == '.'))
      return pattern.substr(0, i);
  }
  return pattern;
}

bool has_wildcard(std::string_view subject) {
  return literal_prefix(subject).size() < subject.size();
}

uint32_t count_tokens(std::string_view subject) {
  return 1 + static_cast<uint32_t>(std::count(subject.begin(), subject.end(), '.'));
}

bool matches(std::string_view pattern, std::string_view subject) {
  const char *p = pattern.data(), *s = subject.data();
  const char *const p_end = p + pattern.size(), *const s_end = s + subject.size();
  for (;; ++p, ++s) {  // a token of each
    if (p == p_end || s == s_end || *p == '.' || *s == '.') return false;
    if (*p == '>' && p + 1 == p_end) return !has_empty_token({s, s_end});
    if ((*p == '*' || *p == '>') && (p + 1 == p_end || p[1] == '.')) {
      if (*p++ == '>') return false;
      while (s != s_end && *s != '.') ++s;
    }
    for (; p != p_end && *p != '.'; ++p, ++s)
      if (s == s_end || *s != *p) return false;
    if (p == p_end || s == s_end) return p == p_end && s == s_end;
    if (*s != '.') return false;
  }
}

bool collide(std::string_view a, std::string_view b) {
  // One long text may be compared with many short ones, so it is read only as far as needed.
  if (a.size() > b.size()) a.swap(b);
  const auto both_valid = [&] { return is_valid_subject(a) && is_valid_subject(b); };
  Cursor left(a), right(b);
  while (!left.done() && !right.done()) {
    const std::string_view x = left.take();
    const std::string_view y = right.take(is_pwc(x) ? b.size() : x.size() + 1);
    if (is_fwc(x) || is_fwc(y)) return both_valid();
    if (x != y && !is_pwc(x) && !is_pwc(y)) return false;
  }
  return left.done() && right.done() && both_valid();
}

bool is_subset(std::string_view subject, std::string_view pattern) {
  Cursor s(subject), p(pattern);
  while (!s.done() && !p.done()) {
    const std::string_view token = s.take();
    const std::string_view want = p.take();
    if (want.empty() || token.empty()) return false;
    if (is_fwc(want)) return p.done() && !s.rest_has_empty_token();
    if (is_fwc(token) || (!is_pwc(want) && want != token)) return false;
  }
  return s.done() && p.done();
}

bool Tokens::split(std::string_view subject) {
  subject_ = subject.data();
  size_ = 0;
  heap_.clear();
  size_t count = 0;
  size_t taken = 0;
  for (Cursor cursor(subject); !cursor.done();) {
    const std::string_view token = cursor.take();
    if (token.empty()) return false;
    taken += token.size();
    if (count == kInline) heap_.assign(inline_, inline_ + kInline);
    if (count < kInline) {
      inline_[count] = taken;
    } else {
      heap_.push_back(taken);
    }
    ++count;
    ++taken;  // the dot
  }
  size_ = count;
  return true;
}

}  // namespace pipit::proto

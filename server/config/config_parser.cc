#include "server/config/config_parser.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <iterator>

#include "protocol/ascii.h"
#include "protocol/utf8.h"
#include "server/files/config_encoding.h"
#include "server/files/file_path.h"
#include "server/files/read_file.h"
#include "transport/platform/process.h"
#include "transport/shown_path.h"

namespace pipit {
namespace {

// Files have no other; the text of a variable may.
bool is_line_end(char c) { return c == '\n' || c == '\r'; }

// Most of what a file has: one byte each, no blank, no quote, and no end of anything.
bool is_plain(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '-' && c <= '9') || c == '_' ||
         c == '>' || c == '*';
}

// Neither a blank nor a quote of any script: what looks at whole characters need not.
bool is_visible_ascii(char c) { return c > ' ' && c < '\x7F'; }

// "/a" of "/a/b", "" of "b"; what is in the root is in "/.".
std::string folder_of(const std::string& file) {
  const size_t slash = last_separator(file);
  return slash == 0 ? "/." : file.substr(0, slash == std::string::npos ? 0 : slash);
}

}  // namespace

// One text and how far it is read.
class ConfigText {
 public:
  // `file` is one of the parser's ConfigFiles.
  ConfigText(ConfigParser& parser, std::string_view text, const std::string& file,
             std::string folder)
      : parser_(parser), text_(text), folder_(std::move(folder)), where_{&file, 1, 1} {}

  bool document(ConfigValue& map) {
    top_depth_ = depth_ + 1;
    skip_between();
    const bool wrapped = peek() == '{';
    if (wrapped) advance();
    if (!entries(map, wrapped)) return false;
    skip_between();
    if (at_end() || only_braces_follow()) return true;
    return fail(wrapped ? "nothing may follow the closing '}'" : "unexpected '}'");
  }

  // An environment variable's text is a value of its own. One that was read from a file often ends with a line break.
  bool lone_value(ConfigValue& out) {
    text_ = text_.substr(0, text_.find_last_not_of(" \t\r\n") + 1);  // npos becomes 0
    skip_blanks();
    out.type = ConfigValue::Type::string;
    if (at_end()) return true;
    if (!value(out)) return false;
    skip_blanks();
    return at_end() || fail("the variable's value must be one value; quote it if it is text");
  }

 private:
  bool at_end() const { return pos_ >= text_.size(); }
  char peek(size_t ahead = 0) const {
    return pos_ + ahead < text_.size() ? text_[pos_ + ahead] : '\0';
  }
  void advance() {
    if (text_[pos_++] == '\n') {
      ++where_.line;
      where_.column = 1;
    } else {
      ++where_.column;
    }
  }
  bool curly_quote() { return fail(here() + " does not quote anything; write \" or ' instead"); }
  std::string_view rest() const { return text_.substr(std::min(pos_, text_.size())); }
  // The character here, for messages.
  std::string here() const {
    return std::string(
        at_end() ? rest()
                 : rest().substr(0, std::max<size_t>(1, proto::utf8_sequence_size(rest()))));
  }
  bool at_blank() const { return !is_visible_ascii(peek()) && config_blank(rest()) != 0; }
  bool at_curly_quote() const { return !is_visible_ascii(peek()) && is_curly_quote(rest()); }
  bool skip_blank() {
    if (is_visible_ascii(peek())) return false;
    if (proto::is_blank(peek())) {
      ++pos_;
      ++where_.column;
      return true;
    }
    const size_t size = config_blank(rest());
    for (size_t i = 0; i < size; ++i) advance();
    return size != 0;
  }
  // One character of a key or value. Requires: not at_end().
  bool take(std::string& out) {
    size_t size = 0;
    if (const std::string fault = character_fault(rest(), size); !fault.empty()) return fail(fault);
    out += rest().substr(0, size);
    for (size_t i = 0; i < size; ++i) advance();
    return true;
  }
  // The plain characters here at once, as there are millions of them in a large file.
  bool take_plain(std::string& out) {
    size_t end = pos_;
    while (end < text_.size() && is_plain(text_[end])) ++end;
    if (end == pos_) return false;
    out += text_.substr(pos_, end - pos_);
    where_.column += static_cast<uint32_t>(end - pos_);
    pos_ = end;
    return true;
  }
  bool take_bare(std::string& out) {
    if (take_plain(out)) return true;
    if (const std::string name = hidden_character(rest()); !name.empty())
      return fail(name + " is an invisible character; remove it");
    constexpr std::string_view kApostrophe = "\u2019";
    if (is_curly_quote(rest()) && !rest().starts_with(kApostrophe)) return curly_quote();
    return take(out);
  }
  // The same between quotes, where what cannot be seen is meant, or was pasted unawares.
  bool take_quoted(std::string& out) {
    if (take_plain(out)) return true;
    if (const std::string name = hidden_character(rest()); !name.empty())
      parser_.notices_.push_back(where_.error(
          name + " is part of the text, although it is invisible or looks like a space"));
    return take(out);
  }
  bool fail(const char* what) { return fail_at(where_, what); }
  bool fail(const std::string& what) { return fail_at(where_, what); }
  bool fail_at(const ConfigPosition& at, const char* what) {
    if (variable_at_ == nullptr) return report(at, what);
    return report(*variable_at_,
                  "in the environment variable '" + parser_.environment_.back() + "': " + what);
  }
  // A composed message may repeat the text, which in the environment may be a secret.
  bool fail_at(const ConfigPosition& at, const std::string& what) {
    if (variable_at_ == nullptr) return report(at, what);
    return fail_at(
        at,
        "its value cannot be parsed; if it is text, put it in single quotes inside the variable");
  }
  // Launchers look for "Parse error" in the output of nats-server.
  bool report(const ConfigPosition& at, const std::string& what) {
    parser_.errors_.push_back(at.error("Parse error: " + what));
    return false;
  }
  bool at_comment() const { return peek() == '#' || (peek() == '/' && peek(1) == '/'); }
  void skip_comment() {
    while (!at_end() && peek() != '\n') advance();
  }
  void skip_blanks() {
    while (skip_blank()) {
    }
  }
  void skip_blank_lines() {
    while (!at_end()) {
      if (is_line_end(peek()))
        advance();
      else if (!skip_blank())
        break;
    }
  }
  // Blanks, line ends, comments. Was there a line end?
  bool skip_between() {
    const uint32_t line = where_.line;
    while (!at_end()) {
      if (is_line_end(peek()))
        advance();
      else if (at_comment())
        skip_comment();
      else if (!skip_blank())
        break;
    }
    return where_.line != line;
  }
  // One '}' too many at the end is common in files that nats-server has always taken.
  bool only_braces_follow() {
    const ConfigPosition first = where_;
    const size_t begin = pos_;
    while (peek() == '}') {
      advance();
      skip_between();
    }
    if (at_end()) {
      parser_.notices_.push_back(first.error("an extra '}' is ignored"));
      return true;
    }
    pos_ = begin;
    where_ = first;
    return false;
  }

  bool entries(ConfigValue& map, bool braces) {
    map.type = ConfigValue::Type::map;
    if (++depth_ > ConfigParser::kMaxDepth) return fail("maps and arrays are nested too deeply");
    parser_.scopes_.push_back(&map);
    const bool ok = entries_inside(map, braces);
    parser_.scopes_.pop_back();
    --depth_;
    return ok;
  }

  bool entries_inside(ConfigValue& map, bool braces) {
    while (true) {
      skip_between();
      if (at_end())
        return !braces || fail("expected a map value terminator '}', found end of file");
      if (peek() == '}') {
        if (braces) advance();
        return true;
      }
      if (!entry(map)) return false;
    }
  }

  bool entry(ConfigValue& map) {
    ConfigEntry e;
    const ConfigPosition at = where_;
    const bool quoted = peek() == '"' || peek() == '\'';
    if (quoted) {
      if (!quoted_key(e.key)) return false;
    } else {
      if (at_curly_quote()) return curly_quote();
      while (!at_end() && !at_blank() && !is_line_end(peek()) && peek() != '=' && peek() != ':' &&
             peek() != '{' && peek() != '}' && peek() != ',' && peek() != ';')
        if (!take_bare(e.key)) return false;
      if (e.key.empty()) return fail("unexpected '" + here() + "' where a key is expected");
    }
    skip_blanks();
    constexpr std::string_view kInclude = "include";
    if (!quoted && e.key.size() == kInclude.size() && proto::lowered(e.key) == kInclude &&
        peek() != '=' && peek() != ':')
      return include(map);
    const bool separated = peek() == '=' || peek() == ':';
    if (separated) advance();
    // The value may begin on another line, but not behind a separator at the top.
    if (separated && depth_ == top_depth_)
      skip_blanks();
    else
      skip_blank_lines();
    if (at_end() || is_line_end(peek()) || peek() == '}') {
      const bool is_indented = is_line_end(peek()) && peek(1) == ' ';
      return fail_at(at, "expected a value for key \"" + net::shown_url(e.key) + "\"" +
                             (is_indented ? "; this is not YAML: a block needs { and }" : ""));
    }
    if (!value(e.value)) return false;
    e.value.at = at;  // what is wrong with a value is said of its key
    if (map.entries.empty()) map.entries.reserve(2);  // a name and a password
    map.entries.push_back(std::move(e));
    return entry_end();
  }

  // A line end, a comma, a semicolon; or both, in any order.
  bool entry_end() {
    const bool line_end = skip_between();
    if (at_end() || peek() == '}') return true;
    if (peek() == ',' || peek() == ';')
      advance();
    else if (!line_end)
      return fail("expected the end of the entry, found '" + here() +
                  "'; entries need a comma between them, and a string with spaces needs quotes");
    return true;
  }

  bool quoted_key(std::string& out) {
    const ConfigPosition begin = where_;
    const char quote = peek();
    advance();
    while (!at_end() && peek() != quote) {
      if (is_line_end(peek())) return fail_at(begin, "a quoted key must end on its line");
      if (!take_quoted(out)) return false;
    }
    if (at_end()) return fail_at(begin, "a quoted key must end on its line");
    advance();
    return true;
  }

  bool include(ConfigValue& map) {
    const ConfigPosition at = where_;
    ConfigValue path;
    if (at_end() || is_line_end(peek())) return fail("include needs a file name");
    if (peek() == '"' || peek() == '\'') {
      if (!value(path)) return false;
    } else if (!bare_text(path.text)) {
      return false;
    }
    const bool absolute = has_root(path.text);
    std::string target = absolute || folder_.empty() ? path.text : folder_ + '/' + path.text;
    auto text = read_file(target, ConfigParser::kMaxFile);
    if (absolute && !text.ok() && text.error().sys_errno == ENOENT) {
      // nats-server takes every name as relative, so there are files with a slash too many.
      target = (folder_.empty() ? "." : folder_) + path.text;
      text = read_file(target, ConfigParser::kMaxFile);
    }
    if (parser_.files_.size() >= ConfigParser::kMaxIncludes ||
        std::find(parser_.files_.begin(), parser_.files_.end(), target) != parser_.files_.end())
      return fail_at(at, "include of \"" + path.text + "\" forms a cycle");
    if (!text.ok() && text.error().code == Errc::exhausted)
      return fail_at(at, "the included file is too large");
    if (!text.ok())
      return fail_at(
          at, "error parsing include file \"" + net::shown_path(path.text) + "\": cannot be read");
    parser_.files_.push_back(target);
    std::string decoded;
    if (!parser_.decode(std::move(text).value(), target, decoded)) return false;
    ConfigText inner(parser_, decoded, parser_.names_.emplace_back(target), folder_of(target));
    inner.depth_ = depth_;
    const bool ok = inner.document(map);
    parser_.files_.pop_back();
    return ok && entry_end();
  }

  bool value(ConfigValue& out) {
    out.at = where_;
    switch (peek()) {
      case '{':
        advance();
        return entries(out, true);
      case '[':
        advance();
        return array(out);
      case '"':
        return double_quoted(out);
      case '\'':
        return single_quoted(out);
      case '(':
        return block(out);
      case '$':
        if (text_.substr(pos_, 4) != "$2a$") return variable(out);
        break;
      default:
        break;
    }
    if (!bare_text(out.text)) return false;
    return out.take_type_of_word() ||
           fail_at(out.at, "integer '" + out.text + "' is out of the range");
  }

  bool array(ConfigValue& out) {
    out.type = ConfigValue::Type::array;
    if (++depth_ > ConfigParser::kMaxDepth) return fail("maps and arrays are nested too deeply");
    const auto first = static_cast<std::ptrdiff_t>(items_.size());
    skip_between();
    while (true) {
      if (at_end()) return fail_at(out.at, "array without its closing ']'");
      if (peek() == ']') {
        advance();
        --depth_;
        out.items.assign(std::make_move_iterator(items_.begin() + first),
                         std::make_move_iterator(items_.end()));
        items_.erase(items_.begin() + first, items_.end());
        return true;
      }
      if (peek() == ',') return fail("expected a value in an array, found ','");
      ConfigValue item;
      if (!value(item)) return false;
      items_.push_back(std::move(item));
      const bool line_end = skip_between();
      if (peek() == ',') {
        advance();
        skip_between();
      } else if (!line_end && !at_end() && peek() != ']') {
        return fail("expected ',' or ']' in an array, found '" + here() + "'");
      }
    }
  }

  // \xHH \t \n \r \" and \\ only.
  bool escape(std::string& out) {
    const ConfigPosition at = where_;
    advance();
    const char c = peek();
    switch (c) {
      case 't':
        out += '\t';
        break;
      case 'n':
        out += '\n';
        break;
      case 'r':
        out += '\r';
        break;
      case '"':
        out += '"';
        break;
      case '\\':
        out += '\\';
        break;
      case 'x': {
        unsigned byte = 0;
        const std::string_view digits = text_.substr(pos_ + 1, 2);
        const auto [end, status] =
            std::from_chars(digits.data(), digits.data() + digits.size(), byte, 16);
        if (status != std::errc() || digits.size() != 2 || end != digits.data() + 2)
          return fail_at(at, "expected two hexadecimal digits after '\\x'");
        out += static_cast<char>(byte);
        advance();
        advance();
        break;
      }
      default:
        return fail_at(at,
                       "invalid escape; only \\xHH, \\t, \\n, \\r, \\\" and \\\\ are known; put a "
                       "path with backslashes in single quotes");
    }
    advance();
    return true;
  }

  bool unclosed(const ConfigValue& out) {
    std::string_view text = out.text;
    while (!text.empty() && !is_curly_quote(text)) text.remove_prefix(1);
    constexpr const char* kUnclosed = "string without its closing quote";
    if (text.empty()) return fail_at(out.at, kUnclosed);
    const std::string curly(text.substr(0, proto::utf8_sequence_size(text)));
    return fail_at(out.at, kUnclosed + ("; " + curly) + " does not end it");
  }

  bool double_quoted(ConfigValue& out) {
    out.type = ConfigValue::Type::string;
    advance();
    while (!at_end() && peek() != '"') {
      if (peek() == '\\') {
        if (!escape(out.text)) return false;
      } else if (!take_quoted(out.text)) {
        return false;
      }
    }
    if (at_end()) return unclosed(out);
    advance();
    return true;
  }

  bool single_quoted(ConfigValue& out) {
    out.type = ConfigValue::Type::string;
    advance();
    while (!at_end() && peek() != '\'')
      if (!take_quoted(out.text)) return false;
    if (at_end()) return unclosed(out);
    advance();
    return true;
  }

  // Ends with a line that holds ')' and nothing else.
  bool block(ConfigValue& out) {
    out.type = ConfigValue::Type::string;
    advance();
    while (!at_end()) {
      if (peek() == ')' && where_.column == 1 &&
          (pos_ + 1 == text_.size() || is_line_end(peek(1)))) {
        advance();
        return true;
      }
      if (!take_quoted(out.text)) return false;
    }
    return fail_at(out.at, "block without its closing ')' on a line of its own");
  }

  bool bare_text(std::string& out) {
    if (at_curly_quote()) return curly_quote();
    while (!at_end() && !at_blank() && !is_line_end(peek()) && peek() != ',' && peek() != ';' &&
           peek() != ']' && peek() != '}' && peek() != '\'')
      if (!(peek() == '\\' ? escape(out) : take_bare(out))) return false;
    if (out.empty()) return fail("a value is missing");
    return true;
  }

  bool variable(ConfigValue& out) {
    const ConfigPosition at = where_;
    std::string name;
    advance();
    if (at_blank()) return fail_at(at, "a variable needs a name");
    if (!bare_text(name)) return false;
    for (auto scope = parser_.scopes_.rbegin(); scope != parser_.scopes_.rend(); ++scope) {
      if (ConfigEntry* found = (*scope)->find(name)) {
        found->used_as_variable = true;
        out = found->value;
        out.at = at;
        out.is_from_variable = true;
        return true;
      }
    }
    const std::optional<std::string> text = net::environment_variable(name);
    auto& resolving = parser_.environment_;
    if (std::find(resolving.begin(), resolving.end(), name) != resolving.end())
      return report(at, "variable reference cycle for '" + name + "'");
    if (!text && variable_at_ != nullptr)
      return fail_at(at,
                     "its value refers to a variable that is not set; put a text that begins with "
                     "$ in single quotes inside the variable");
    if (!text && name.starts_with('{'))
      return fail_at(at, "a variable has no braces; write $" +
                             name.substr(1, name.find_first_of(":-", 1) - 1));
    if (!text)
      return fail_at(at, "variable reference for '" + name +
                             "' can not be found; set it in the environment, or put a text that "
                             "begins with $ in quotes");
    resolving.push_back(name);
    ConfigText inner(parser_, *text, *where_.file, folder_);
    inner.where_ = at;
    inner.variable_at_ = variable_at_ == nullptr ? &at : variable_at_;
    inner.depth_ = depth_;
    const bool ok = inner.lone_value(out);
    if (out.type == ConfigValue::Type::string && !out.text.empty())
      parser_.environment_texts_[name] = out.text;
    resolving.pop_back();
    out.at = at;
    out.is_from_variable = true;
    return ok;
  }

  ConfigParser& parser_;
  std::string_view text_;
  std::string folder_;
  size_t pos_ = 0;
  int depth_ = 0;
  int top_depth_ = 0;               // of this text's own entries
  std::vector<ConfigValue> items_;  // of the arrays that are being read, the innermost last
  ConfigPosition where_;
  const ConfigPosition* variable_at_ =
      nullptr;  // where the file refers to this text; null: it is a file
};

bool ConfigParser::parse_text(std::string text, const std::string& name, const std::string& folder,
                              ConfigValue& root) {
  root.at = {&names_.emplace_back(name), 1, 1};
  std::string decoded;
  return decode(std::move(text), name, decoded) &&
         ConfigText(*this, decoded, *root.at.file, folder).document(root);
}

bool ConfigParser::decode(std::string bytes, const std::string& name, std::string& text) {
  const std::string fault = decode_config(std::move(bytes), text);
  if (!fault.empty()) errors_.push_back(ConfigPosition{&name, 1, 1}.error(fault));
  return fault.empty();
}

namespace {

// With a small letter in front, as Go says it.
std::string reason_of(int number) {
  std::string text = std::strerror(number);
  text[0] = proto::lower(text[0]);
  return text;
}

}  // namespace

bool ConfigParser::parse_file(const std::string& path, ConfigValue& root) {
  auto text = read_file(path, kMaxFile);
  if (!text.ok()) {
    errors_.push_back(text.error().code == Errc::exhausted
                          ? path + ":1:1: the file is larger than 64 MiB"
                          : "error opening config file: open " + net::shown_path(path) + ": " +
                                reason_of(text.error().sys_errno));
    return false;
  }
  files_.push_back(path);
  return parse_text(std::move(text).value(), path, folder_of(path), root);
}

}  // namespace pipit

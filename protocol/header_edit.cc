#include "protocol/header_edit.h"

#include "protocol/ascii.h"
#include "protocol/headers.h"

namespace pipit::proto {
namespace {

constexpr std::string_view kLineEnd = "\r\n";

// The line that begins at `at`, with its end; npos and 0 if there is none.
struct Line {
  size_t at = std::string::npos, size = 0;
};

// The first line from `from` on that begins with `name` and, if `whole`, a colon behind it.
Line find_line(std::string_view block, std::string_view name, bool whole, size_t from = 0) {
  for (size_t end = block.find(kLineEnd, from); end != block.npos;) {
    const size_t at = end + kLineEnd.size();
    end = block.find(kLineEnd, at);
    if (end == block.npos || end == at) return {};
    const std::string_view line = block.substr(at, end - at);
    if (line.starts_with(name) && (!whole || line.substr(name.size()).starts_with(':')))
      return {at, end + kLineEnd.size() - at};
  }
  return {};
}

// Erases each line that `find(from)` returns. A byte that stays moves at most once.
template <class Find>
void erase_found_lines(std::string& block, const Find& find) {
  size_t kept = 0, read = 0;
  for (Line line = find(0); line.at != block.npos; line = find(read - kLineEnd.size())) {
    std::string::traits_type::move(block.data() + kept, block.data() + read, line.at - read);
    kept += line.at - read;
    read = line.at + line.size;
  }
  block.erase(kept, read - kept);
}

void remove_lines(std::string& block, std::string_view name, bool whole) {
  erase_found_lines(block, [&](size_t from) { return find_line(block, name, whole, from); });
  if (block.size() <= kHeaderBegin.size()) block.clear();
}

}  // namespace

void append_header(std::string& block, std::string_view name, std::string_view value) {
  // A client may have sent anything: what is too short for an end is no block.
  if (block.size() <= kHeaderEnd.size()) block = kHeaderBegin;
  block.resize(block.size() - kHeaderEnd.size());
  block.append(name).append(": ").append(value).append(kLineEnd).append(kHeaderEnd);
}

void set_header(std::string& block, std::string_view name, std::string_view value) {
  const Line line = find_line(block, name, true);
  if (line.at == block.npos) return append_header(block, name, value);
  size_t begin = line.at + name.size() + 1;
  if (block[begin] == ' ') ++begin;
  block.replace(begin, line.at + line.size - kLineEnd.size() - begin, value);
}

void replace_headers(std::string& block, std::string_view name, std::string_view value) {
  if (!block.empty() && !block.ends_with("\r\n\r\n"))
    block += block.ends_with(kLineEnd) ? kLineEnd : "\r\n\r\n";
  erase_found_lines(block, [&](size_t from) {
    for (;;) {
      const Line line = find_line(block, {}, false, from);
      if (line.at == block.npos) return line;
      const std::string_view text = std::string_view(block).substr(line.at, line.size);
      if (lowered(text.substr(0, text.find_first_of(": \t\r"))) == lowered(name)) return line;
      from = line.at + line.size - kLineEnd.size();
    }
  });
  append_header(block, name, value);
}

void remove_header(std::string& block, std::string_view name) { remove_lines(block, name, true); }

void remove_headers_beginning(std::string& block, std::string_view prefix) {
  remove_lines(block, prefix, false);
}

}  // namespace pipit::proto

#include "protocol/header_edit.h"

#include "protocol/headers.h"
#include "protocol/sender_headers.h"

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

// A byte that stays moves at most once.
void remove_lines(std::string& block, std::string_view name, bool whole) {
  size_t kept = 0, read = 0;
  for (Line line = find_line(block, name, whole); line.at != block.npos;
       line = find_line(block, name, whole, read - kLineEnd.size())) {
    std::string::traits_type::move(block.data() + kept, block.data() + read, line.at - read);
    kept += line.at - read;
    read = line.at + line.size;
  }
  block.erase(kept, read - kept);
  if (block.size() <= kHeaderBegin.size()) block.clear();
}

// An invalid header line stops the JavaScript client's reader, and makes the Go client drop all headers.
bool has_valid_name(std::string_view line) {
  const size_t colon = line.find(':');
  return colon != std::string_view::npos && is_header_name(line.substr(0, colon));
}

}  // namespace

std::string block_of_lines(std::string_view headers,
                           const std::function<bool(const LenientHeaders&)>& keeps) {
  LenientHeaders lines(headers);
  std::string block = std::string(lines.version()).append(kLineEnd);
  while (lines.next())
    if (has_valid_name(lines.line()) && keeps(lines)) block.append(lines.line()).append(kLineEnd);
  block.append(kHeaderEnd);
  return block;
}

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
  if (!block.empty())
    block = block_of_lines(block, [name](const LenientHeaders& line) { return !line.is(name); });
  append_header(block, name, value);
}

void remove_header(std::string& block, std::string_view name) { remove_lines(block, name, true); }

void remove_headers_beginning(std::string& block, std::string_view prefix) {
  remove_lines(block, prefix, false);
}

}  // namespace pipit::proto

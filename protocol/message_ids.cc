#include "protocol/message_ids.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/headers.h"
#include "protocol/sender_headers.h"

namespace pipit::proto {
namespace {

std::string scope_of(std::string_view sender) {
  return std::to_string(sender.size()).append(":").append(sender).append(":");
}

bool looks_scoped(std::string_view id) {
  size_t length = 0;
  const auto read = std::from_chars(id.data(), id.data() + id.size(), length);
  id.remove_prefix(static_cast<size_t>(read.ptr - id.data()));
  return read.ec == std::errc() && id.starts_with(':') && length < id.size() - 1 &&
         id[length + 1] == ':';
}

// Calls `change(id, block)` for each id. It may append a scope to `block`, and returns how many bytes it removes from the id.
// Old versions of nats-server find a header's name anywhere in a block, also inside a value or another id, so this does the
// same.
template <class Change>
std::optional<std::string> with_changed_ids(std::string_view headers, bool with_expected,
                                            const Change& change) {
  constexpr std::string_view kEnd = "-Msg-Id:";
  std::string block;
  size_t copied = 0, line_end = 0;
  for (size_t at = headers.find(kEnd); at != std::string_view::npos; at = headers.find(kEnd, at)) {
    const std::string_view before = headers.substr(0, at);
    at += kEnd.size();
    if (!before.ends_with("Nats") && !(with_expected && before.ends_with("Nats-Expected-Last")))
      continue;
    at = std::min(headers.find_first_not_of(' ', at), headers.size());
    if (line_end < at) line_end = std::min(headers.find_first_of("\r\n", at), headers.size());
    if (line_end == at) continue;
    block.append(headers.substr(copied, at - copied));
    copied = at += change(headers.substr(at, line_end - at), block);
  }
  if (copied == 0 || block.append(headers.substr(copied)) == headers) return std::nullopt;
  return block;
}

bool needs_scope(std::string_view sender, std::string_view id) {
  return !sender.empty() || looks_scoped(id);
}

}  // namespace

std::string_view sender_in(std::string_view headers) {
  return header_value(headers, kSenderHeader).value_or(std::string_view());
}

std::string scoped_id(std::string_view sender, std::string_view id) {
  return needs_scope(sender, id) ? scope_of(sender).append(id) : std::string(id);
}

std::optional<std::string> with_scoped_ids(std::string_view headers) {
  const std::string_view sender = sender_in(headers);
  bool too_large = false;
  auto scoped = with_changed_ids(headers, true, [&](std::string_view id, std::string& block) {
    if (!needs_scope(sender, id)) return size_t{0};
    too_large = block.size() > kMaxScopedHeaderBytes;
    if (!too_large) block += scope_of(sender);
    return size_t{0};
  });
  if (too_large || (scoped && scoped->size() > kMaxScopedHeaderBytes)) return std::string();
  return scoped;
}

std::optional<std::string> with_plain_ids(std::string_view headers, bool with_expected) {
  const std::string scope = scope_of(sender_in(headers));
  return with_changed_ids(headers, with_expected, [&scope](std::string_view id, std::string&) {
    return id.starts_with(scope) ? scope.size() : 0;
  });
}

}  // namespace pipit::proto

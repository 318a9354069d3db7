#include "protocol/sender_headers.h"

#include <algorithm>
#include <charconv>

#include "protocol/ascii.h"
#include "protocol/headers.h"
#include "protocol/permit.h"
#include "protocol/reserved_tokens.h"
#include "protocol/subject.h"
#include "protocol/subject_bytes.h"

namespace pipit::proto {
namespace {

constexpr std::string_view kPlainVersion = "NATS/1.0";
// As in server/parts/mqtt/message_headers.h, in lower case.
constexpr std::string_view kMqttKept = "nmqtt-kept-", kMqttProperty = "nmqtt-user";

bool equals_in_any_case(std::string_view text, std::string_view other) {
  return std::ranges::equal(text, other, {}, lower, lower);
}

// Trims all invisible and non-ASCII bytes, because some client libraries trim Unicode spaces.
std::string bare_name(std::string_view name) {
  const auto is_visible = [](char c) { return c > ' ' && c < '\x7f'; };
  while (!name.empty() && !is_visible(name.front())) name.remove_prefix(1);
  while (!name.empty() && !is_visible(name.back())) name.remove_suffix(1);
  return lowered(name);
}

// Removes the first pattern from the list of a BoundedUser, and returns it.
std::string_view take_pattern(std::string_view& list) {
  const std::string_view pattern = list.substr(1, list.find(' ', 1) - 1);
  list.remove_prefix(pattern.size() + 1);
  return pattern;
}

}  // namespace

std::string percent_decoded(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (const auto byte = text[i] == '%' ? hex_byte(text.substr(i + 1)) : std::nullopt) {
      out += *byte;
      i += 2;
    } else {
      out += text[i];
    }
  }
  return out;
}

LenientHeaders::LenientHeaders(std::string_view block) : rest_(block), version_(take_line()) {
  const bool has_status =
      version_.starts_with("NATS/1.0 ") && version_.find(':') == std::string_view::npos;
  if (!has_status) version_ = kPlainVersion;
}

std::string_view LenientHeaders::take_line() {
  const std::string_view line = rest_.substr(0, rest_.find_first_of("\r\n"));
  rest_.remove_prefix(std::min(rest_.find_first_not_of("\r\n", line.size()), rest_.size()));
  return line;
}

bool LenientHeaders::next() {
  if (rest_.empty()) return false;
  line_ = take_line();
  name_ = bare_name(line_.substr(0, line_.find(':')));
  std::string_view name = name_;
  while (name.starts_with(kMqttKept)) name.remove_prefix(kMqttKept.size());
  if (name == kMqttProperty)
    name_ = bare_name(percent_decoded(value().substr(0, value().find('='))));
  else if (name.size() != name_.size())
    name_ = bare_name(name);
  return true;
}

bool LenientHeaders::is(std::string_view name) const { return equals_in_any_case(name_, name); }

std::string_view LenientHeaders::value() const {
  const size_t colon = line_.find(':');
  return colon == std::string_view::npos ? std::string_view() : trimmed(line_.substr(colon + 1));
}

bool may_name_sender(std::string_view block) {
  constexpr size_t kWord = 5;
  for (size_t at = block.find('-', kWord); at != std::string_view::npos;
       at = block.find('-', at + 1)) {
    const std::string_view word = block.substr(at - kWord, kWord);
    if (equals_in_any_case(word, "pipit") || equals_in_any_case(word, "nmqtt")) return true;
  }
  return false;
}

bool may_affect_other_subjects(std::string_view block) {
  // The last one finds MQTT's user properties, whose names are encoded.
  constexpr std::string_view kWords[] = {"-dest",   "-target", "-response", "-stalled",
                                         "-source", "-rollup", "-user"};
  for (size_t at = block.find('-'); at != std::string_view::npos; at = block.find('-', at + 1))
    for (const std::string_view word : kWords)
      if (equals_in_any_case(block.substr(at, word.size()), word)) return true;
  return false;
}

bool exceeds_without_sender(std::string_view headers, uint64_t size, uint64_t limit) {
  size_t added = 0;
  for (const std::string_view name : {kSenderHeader, kPermitHeader, kSchedulePermitHeader})
    if (const std::optional<std::string_view> value = header_value(headers, name))
      added += name.size() + value->size() + sizeof ": \r\n" - 1;
  // Without the added headers, the message would have no header block.
  if (added > 0 && added + kHeaderBegin.size() == headers.size()) added = headers.size();
  return size > limit + std::min(added, kMaxSenderBytes);
}

std::optional<BoundedUser> BoundedUser::of(std::string_view headers) {
  const std::optional<std::string_view> text = header_value(headers, kRequesterHeader);
  if (!text) return std::nullopt;
  BoundedUser user;
  const size_t tab = text->find('\t');
  if (tab != std::string_view::npos) user.identity = text->substr(tab + 1);
  const std::string_view limits = text->substr(0, tab);
  const size_t blank = std::min(limits.find(' '), limits.size());
  std::from_chars(limits.data(), limits.data() + blank, user.max_consumers);
  user.reply = limits.substr(blank);
  return user;
}

std::string BoundedUser::header_value_of(std::string_view identity, int64_t max_consumers,
                                         const std::vector<std::string>& reply) {
  std::string text = std::to_string(max_consumers);
  for (const std::string& pattern : reply) text.append(" ").append(pattern);
  return text.append("\t").append(identity);
}

bool BoundedUser::may_send_to(std::string_view subject) const {
  if (!is_valid_subject(subject) || !is_portable_subject(subject)) return false;
  const std::string unreserved = std::string(kAnyUnreserved).append(after_unreserved(subject));
  const std::string inbox =
      std::string(kAnyInbox).append(subject.substr(std::min(subject.find('.'), subject.size())));
  bool is_allowed = false;
  for (std::string_view rest = reply; !rest.empty();) {
    const std::string_view pattern = take_pattern(rest);
    if (!is_valid_subject(pattern) || pattern.starts_with(kAllowedRead) ||
        pattern.starts_with(kDeniedRead))
      continue;
    if (pattern.starts_with(kDeniedReply)) {
      if (collide(pattern.substr(kDeniedReply.size()), subject)) return false;
    } else if (pattern.starts_with(kAnyInbox)) {
      is_allowed |= is_inbox(subject) && is_subset(inbox, pattern);
    } else {
      is_allowed |= is_subset(
          pattern.starts_with(kAnyUnreserved) ? std::string_view(unreserved) : subject, pattern);
    }
  }
  return is_allowed;
}

bool BoundedUser::may_read(std::string_view subject) const {
  bool is_allowed = false;
  for (std::string_view rest = reply; !rest.empty();) {
    const std::string_view pattern = take_pattern(rest);
    if (pattern.starts_with(kDeniedRead) && collide(pattern.substr(kDeniedRead.size()), subject))
      return false;
    is_allowed |= pattern.starts_with(kAllowedRead) &&
                  is_subset(subject, pattern.substr(kAllowedRead.size()));
  }
  return is_allowed;
}

}  // namespace pipit::proto

#include "server/parts/mqtt/retained/retained_version.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <system_error>

#include "pipit/result.h"
#include "protocol/header_edit.h"
#include "protocol/headers.h"
#include "server/buffers/content_hash.h"

namespace pipit::mqtt {
namespace {

// kRetainedVersion has the version, the replaced version, the rank, and 1 for a dropped value or 2 for an expired one.
// A marker with the version 0 tells nothing about its topic.
constexpr int kHexadecimal = 16;

}  // namespace

uint64_t version_of_payload(std::string_view payload) {
  return std::max<uint64_t>(content_hash(payload) << 1, 2);
}

RetainedState state_in(std::string_view headers, bool has_value) {
  using enum RetainedState::Kind;
  RetainedState state{has_value ? value : deleted};
  if (const auto source = proto::header_value(headers, kRetainedSourceLink))
    std::from_chars(source->data(), source->data() + source->size(), state.stamp.source);
  const auto text = proto::header_value(headers, kRetainedVersion);
  NumberReader numbers(text.value_or(""));
  state.stamp.version = numbers.next();
  state.stamp.replaced = numbers.next();
  state.stamp.rank = numbers.next_up_to(RetainedStamp::Rank::returned);
  if (const uint64_t loss = numbers.next(); loss != 0 && !has_value)
    state.kind = loss == 1 ? dropped : expired;
  if (text && state.stamp.version == 0 && !has_value) state.kind = none;
  return state;
}

void set_state(std::string& headers, const RetainedState& state) {
  remove_state(headers);
  const RetainedStamp& stamp = state.stamp;
  const uint64_t loss = state.kind == RetainedState::Kind::dropped ? 1 : 2;
  std::string text;
  append_numbers(text, {stamp.version, stamp.replaced, static_cast<uint64_t>(stamp.rank),
                        state.has_lost_value() ? loss : 0});
  text.pop_back();
  proto::append_header(headers, kRetainedVersion, text);
  if (stamp.source != kFromOwnClient)
    proto::append_header(headers, kRetainedSourceLink, std::to_string(stamp.source));
}

bool remove_state(std::string& headers) {
  const size_t before = headers.size();
  proto::remove_header(headers, kRetainedVersion);
  proto::remove_header(headers, kRetainedSourceLink);
  return headers.size() != before;
}

void append_numbers(std::string& text, std::initializer_list<uint64_t> numbers) {
  for (const uint64_t number : numbers) {
    std::array<char, 2 * sizeof(number)> digits{};
    text.append(
        digits.data(),
        std::to_chars(digits.data(), digits.data() + digits.size(), number, kHexadecimal).ptr);
    text += ' ';
  }
}

std::string pad_numbers(std::string text, size_t size) {
  text.pop_back();
  PIPIT_ASSERT(text.size() <= size);
  text.insert(0, size - text.size(), '0');
  return text;
}

uint64_t NumberReader::next() {
  uint64_t number = 0;
  const char* const end = rest_.data() + rest_.size();
  const auto [at, status] = std::from_chars(rest_.data(), end, number, kHexadecimal);
  is_ok_ = is_ok_ && status == std::errc() && (at == end || *at == ' ');
  if (!is_ok_) return 0;
  rest_.remove_prefix(std::min(rest_.size(), static_cast<size_t>(at - rest_.data()) + 1));
  return number;
}

}  // namespace pipit::mqtt

#include "protocol/permit.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <system_error>
#include <utility>

#include "protocol/headers.h"

namespace pipit::proto {
namespace {

constexpr std::string_view kEmptyWord = ".";  // neither a valid subject nor an id

bool read_rate(std::string_view word, int64_t& number) {
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  return error == std::errc() && end == word.data() + word.size();
}

}  // namespace

std::optional<Permit> Permit::parse(std::string_view text) {
  std::array<std::string_view, 7> words;
  for (std::string_view& word : words) {
    const size_t blank = text.find(' ');
    if (blank == std::string_view::npos) return std::nullopt;
    if (text.substr(0, blank) != kEmptyWord) word = text.substr(0, blank);
    text.remove_prefix(blank + 1);
  }
  Rate rate{.payer = std::string(words[6])};
  if (!read_rate(words[3], rate.msgs) || !read_rate(words[4], rate.bytes) ||
      !read_rate(words[5], rate.live_from_ns))
    return std::nullopt;
  return Permit{words[0], words[1], words[2], std::move(rate), text};
}

std::optional<Permit> Permit::of(std::string_view headers, std::string_view name) {
  return parse(header_value(headers, name).value_or(""));
}

std::string Permit::text() const {
  std::string words;
  for (const std::string_view word : {server, subject, destination})
    words.append(word.empty() ? kEmptyWord : word) += ' ';
  for (const int64_t number : {rate.msgs, rate.bytes, rate.live_from_ns})
    words.append(std::to_string(number)) += ' ';
  words.append(rate.payer.empty() ? kEmptyWord : std::string_view(rate.payer)) += ' ';
  return words.append(user.empty() ? kEmptyWord : user);
}

}  // namespace pipit::proto

#include "protocol/figure_text.h"

#include <algorithm>
#include <iterator>

#include "protocol/decimal.h"

namespace pipit {

std::string count_text(uint64_t n) {
  std::string text = std::to_string(n);
  for (size_t at = text.size(); at > 3;) text.insert(at -= 3, ",");
  return text;
}

std::string count_text(uint64_t n, std::string_view one, std::string_view several) {
  return count_text(n) + ' ' + std::string(n == 1 ? one : several);
}

std::string name_text(std::string_view name) {
  const bool plain = std::ranges::all_of(name, [](char c) { return c >= 0x20 && c < 0x7f; });
  if (plain) return std::string(name);
  // Unicode isolate marks and paragraph separators in the name would let its text direction affect
  // the following text.
  std::string text(name);
  for (const std::string_view mark : {"\u2066", "\u2067", "\u2068", "\u2069", "\u2029", "\u0085",
                                      "\n", "\r", "\x1c", "\x1d", "\x1e"})
    for (size_t at = 0; (at = text.find(mark, at)) != std::string::npos;)
      text.replace(at, mark.size(), "\ufffd");
  return "\u2068" + text + "\u2069";
}

std::string size_text(uint64_t bytes) {
  constexpr const char* kUnits[] = {"KB", "MB", "GB", "TB"};
  double value = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < std::size(kUnits); ++unit) value /= 1024;
  return proto::format_decimal(value, unit == 0 ? 0 : 1) + ' ' + kUnits[unit];
}

std::string span_text(int64_t ns) {
  const auto seconds = static_cast<uint64_t>(std::max<int64_t>(ns, 0) / 1'000'000'000);
  if (seconds < 60) return count_text(std::max<uint64_t>(seconds, 1), "second", "seconds");
  if (seconds < 2 * 3600) return count_text(seconds / 60, "minute", "minutes");
  if (seconds < uint64_t{2} * 86400) return count_text(seconds / 3600, "hour", "hours");
  return count_text(seconds / 86400, "day", "days");
}

}  // namespace pipit

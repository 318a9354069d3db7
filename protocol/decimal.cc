#include "protocol/decimal.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::proto {

// libc++ before 20 has no from_chars() for double. So strtod() gets the digits without the point, and a lower exponent.
std::optional<double> parse_decimal(std::string_view text) {
  const size_t end = std::min(text.find_first_of("eE"), text.size());
  int32_t exponent = 0;
  if (end < text.size()) {
    std::string_view written = text.substr(end + 1);
    if (written.starts_with('+')) written.remove_prefix(1);
    const char* const last = written.data() + written.size();
    const auto read = std::from_chars(written.data(), last, exponent);
    if (read.ec != std::errc() || read.ptr != last) return std::nullopt;
  }
  std::string digits(text.substr(0, end));
  const size_t point = std::min(digits.find('.'), end);
  digits.erase(point, 1);
  if (digits.find_first_not_of("-0123456789") != std::string::npos) return std::nullopt;
  const auto decimals = static_cast<int64_t>(digits.size() - point);
  digits.append("e").append(std::to_string(exponent - decimals));
  char* rest = nullptr;
  const double value = std::strtod(digits.c_str(), &rest);
  if (*rest != '\0' || !std::isfinite(value)) return std::nullopt;
  return value;
}

std::string format_decimal(double value, int decimals) {
  std::array<char, 64> text{};
  const auto written = std::to_chars(text.data(), text.data() + text.size(), value,
                                     std::chars_format::fixed, decimals);
  return written.ec == std::errc() ? std::string(text.data(), written.ptr) : std::string();
}

}  // namespace pipit::proto

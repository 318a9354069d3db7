// Numbers with a decimal point. strtod() and printf() take that point from the locale of the program that embeds Pipit, which
// may have a comma.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace pipit::proto {

// Parses a number such as "-0.5" or "1.5e3". Returns nullopt if `text` is not a finite number.
std::optional<double> parse_decimal(std::string_view text);
// "1.50" for 1.5 and two `decimals`. Empty if that takes more than 64 characters.
std::string format_decimal(double value, int decimals);

}  // namespace pipit::proto

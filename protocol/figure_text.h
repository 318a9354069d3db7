// Formats numbers and names for English sentences.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit {

std::string count_text(uint64_t n);  // 1,234,567
// "1 message", "2,000 messages"
std::string count_text(uint64_t n, std::string_view one, std::string_view several);
// Isolates a user-chosen name, so that right-to-left text in it does not reorder the surrounding
// sentence.
std::string name_text(std::string_view name);
std::string size_text(uint64_t bytes);  // 3.0 GB; in powers of 1,024, as in the configuration
std::string span_text(int64_t ns);      // 1 second, 50 minutes, 3 hours, 6 days

}  // namespace pipit

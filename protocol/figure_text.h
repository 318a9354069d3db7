// Figures as people read them, for sentences in English.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit {

std::string count_text(uint64_t n);  // 1,234,567
// "1 message", "2,000 messages"
std::string count_text(uint64_t n, std::string_view one, std::string_view several);
// A name that somebody has chosen, for the middle of a sentence: what is written from right to left in it does not turn
// the rest around.
std::string name_text(std::string_view name);
std::string size_text(uint64_t bytes);  // 3.0 GB; by 1,024, as configurations count
std::string span_text(int64_t ns);      // 1 second, 50 minutes, 3 hours, 6 days

}  // namespace pipit

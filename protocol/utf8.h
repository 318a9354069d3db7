// UTF-8, as strictly as Go reads it: no overlong forms, no surrogates, nothing past U+10FFFF.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit::proto {

// Bytes of the sequence at the front of `text`; 0 if there is no valid one. Requires: not empty.
size_t utf8_sequence_size(std::string_view text);
bool is_utf8(std::string_view text);

// The character of a whole valid sequence.
uint32_t decode_utf8(std::string_view sequence);
// Requires: up to U+10FFFF and no surrogate.
void append_utf8(std::string& out, uint32_t rune);

}  // namespace pipit::proto

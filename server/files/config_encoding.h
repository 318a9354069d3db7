// Decodes configuration files from the encodings that editors use, and classifies the characters
// outside quotes.
//
// Every configuration passes through decode_config(): the file itself, what it includes, and text
// from memory. No other place looks at byte-order marks or line ends.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

namespace pipit {

// Accepts UTF-8 with or without a byte-order mark, and UTF-16 with one. Converts "\r\n" and '\r' to
// '\n'. Returns an error text, which is empty on success. Invalid UTF-8 is kept: it is harmless in
// comments, and the parser rejects it elsewhere.
std::string decode_config(std::string given, std::string& text);

// Returns the size in bytes of the whitespace character that `text` begins with, or 0. Whitespace
// includes spaces, tabs, no-break and similar spaces, and a byte-order mark between concatenated
// files.
size_t config_blank(std::string_view text);

// Whether `text` begins with a curly quote, which nats-server does not treat as a quotation mark.
bool is_curly_quote(std::string_view text);

// Returns an error text if the non-empty `text` begins with invalid UTF-8 or NUL, which keys and
// values must not contain. Otherwise returns an empty text, and sets `size` to the character's
// length in bytes.
std::string character_fault(std::string_view text, size_t& size);

// Returns the code point, such as "U+200B", if `text` begins with an invisible character or a
// non-ASCII space. Otherwise returns an empty text.
std::string hidden_character(std::string_view text);

}  // namespace pipit

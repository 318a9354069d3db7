// ConfigEncoding: the bytes of a configuration, however an editor has saved them -> text, and what
// its characters mean outside quotes.
//
// Every configuration passes through decode_config(): the file itself, what it includes, and text
// from memory. No other place looks at byte-order marks or line ends.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

namespace pipit {

// Takes UTF-8 with or without a byte-order mark, and UTF-16; ends lines with '\n' where they ended
// with "\r\n" or '\r'. Returns what is wrong, or nothing. Bytes that are no UTF-8 stay: in a comment
// they do no harm, and the parser refuses them elsewhere.
std::string decode_config(std::string given, std::string& text);

// Bytes of the blank at the front of `text`: a space, a tab, what office programs and web pages use
// instead (no-break spaces and the like), or a byte-order mark between joined files. 0: no blank.
size_t config_blank(std::string_view text);

// Whether `text` begins with a quotation mark that is none to nats-server: a curly one.
bool is_curly_quote(std::string_view text);

// Why the character at the front of `text`, which is not empty, cannot stand in a key or value:
// it is no UTF-8, or a NUL. Empty: it can, and `size` is its number of bytes.
std::string character_fault(std::string_view text, size_t& size);

// "U+200B" if the character at the front of `text` cannot be seen, or looks like a blank and is not
// the one of the keyboard; else nothing.
std::string hidden_character(std::string_view text);

}  // namespace pipit

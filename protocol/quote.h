// Text as Go's strconv.Quote writes it (the verb %q): what is not printable, and what is no UTF-8, is
// escaped. Errors, logs and answers of nats-server quote so.
#pragma once
#include <string>
#include <string_view>

namespace pipit::proto {

// In double quotes.
std::string quoted(std::string_view text);
void append_quoted(std::string& out, std::string_view text);
// Returns `text`, or its first 200 bytes and "..." if it is longer. For names in log lines.
std::string abridged(std::string_view text);
// What stands between quotes of the kind `quote`.
void append_escaped(std::string& out, std::string_view text, char quote = '"');

}  // namespace pipit::proto

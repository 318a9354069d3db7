// Keeps secrets out of messages that repeat a URL, or a file name that may be the contents of the file. Pure.
#pragma once
#include <string>
#include <string_view>

namespace pipit::net {

// Whether `value` is PEM, the text of a credentials file, an nkey seed or a JWT.
bool is_key_text(std::string_view value);
// Returns `path`, or a placeholder if it looks like the contents of a file: a key, JSON, a configuration or base64.
// A URL is shown as by shown_url().
std::string shown_path(const std::string& path);
// Returns a URL or address, valid or not, with placeholders for its credentials and its query.
std::string shown_url(std::string_view text);

}  // namespace pipit::net

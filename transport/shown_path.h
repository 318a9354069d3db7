// Keeps secrets out of messages when a program passes the contents of a file in place of its name. Pure.
#pragma once
#include <string>
#include <string_view>

namespace pipit::net {

// Whether `value` is PEM, the text of a credentials file, an nkey seed or a JWT.
bool is_key_text(std::string_view value);
// Returns `path`, or a placeholder if it looks like the contents of a file: a key, JSON, a configuration or base64.
std::string shown_path(const std::string& path);

}  // namespace pipit::net

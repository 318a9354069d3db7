// The text that the HTTP API and static files share: paths of requests, and plain answers.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit::web {

// The head for a body of `size` bytes. `extra`: more headers, each with its line end. `close`: no request may follow on this
// connection.
std::string answer_head(int status, std::string extra, bool close, std::string_view type,
                        uint64_t size);
std::string answer_with_body(int status, std::string extra, bool close, std::string_view type,
                             std::string_view body);
std::string text_answer(int status, std::string_view text, std::string_view extra, bool close);
// Strips the body from a response, for a HEAD request.
std::string_view without_body(std::string_view answer);

}  // namespace pipit::web

// The text of HTTP answers.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/server_text.h"
#include "transport/http/head.h"

namespace pipit::http_api {

// The HTTP status for an -ERR of the server, or for the reason of a close.
int status_of_error(std::string_view error);

// Headers that let a page of another origin read the answer; empty: no such page has asked.
std::string cors_headers(const net::HttpHead& head);
// To a browser that asks whether a page may send its request.
std::string preflight_answer(const net::HttpHead& head, bool close);

// `extra`: more headers, each with its line end. `close`: no request may follow on this connection.
std::string text_answer(int status, std::string_view text, std::string_view extra, bool close);
// The head for a body of `size` bytes.
std::string answer_head(int status, std::string extra, bool close, std::string_view type,
                        uint64_t size);
// What a HEAD request gets of an answer.
std::string_view without_body(std::string_view answer);
std::string health_answer(bool healthy, std::string_view extra, bool close);
std::string token_answer(std::string_view token, int64_t life_s, std::string_view extra,
                         bool close);
// The reply to a request, with its headers. A stream's refusal to store the message has the status of that error.
std::string reply_answer(const proto::ServerText& reply, std::string_view extra, bool close);

// What an event stream begins with.
std::string events_head(std::string_view extra, bool chunked);

}  // namespace pipit::http_api

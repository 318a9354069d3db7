// The answers of the HTTP API.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/errors.h"
#include "protocol/message.h"
#include "server/broker/client_subscriptions.h"
#include "server/parts/http/request.h"
#include "server/parts/http/request_body.h"
#include "transport/http/head.h"

namespace pipit::http_api {

// The status for a request whose connection is closed. Without an error the client should try again: see
// RemoteEndpoint::reject().
int status_of(proto::CloseReason reason, bool has_error);
Refusal refusal_of(const SubscribeError& error);

// Headers that let a page of another origin read the answer; empty: no such page has asked.
std::string cors_headers(const net::HttpHead& head);
// To a browser that asks whether a page may send its request.
std::string preflight_answer(const net::HttpHead& head, bool close);

// The refusal of the request in `bytes`, whose connection ends before it is read, as at a limit of connections. Sets `body` to
// that of the request.
std::string answer_unread(std::string_view bytes, const net::WsHandshakeRules& rules, int status,
                          std::string_view text, RequestBody& body);

// `extra` and `close`: see web::answer_head().
std::string health_answer(bool healthy, std::string_view extra, bool close);
std::string token_answer(std::string_view token, int64_t life_s, std::string_view extra,
                         bool close);
// The reply to a request, with its headers. A stream's refusal to store the message has the status of that error.
std::string reply_answer(const proto::Message& reply, std::string_view extra, bool close);

// What an event stream begins with.
std::string events_head(std::string_view extra, bool chunked);

}  // namespace pipit::http_api

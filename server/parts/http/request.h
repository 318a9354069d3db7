// What one HTTP request asks for: its path, query and headers, checked.
//
//   POST /pub/SUBJECT                 publishes the body
//   POST /req/SUBJECT?timeout=2s      sends the body as a request, and answers with the reply
//   GET  /sub/SUBJECT?subject=OTHER   messages as server-sent events
//   GET  /sub/SUBJECT?stream=STREAM   those that a stream has, from Last-Event-ID on
//   GET  /sub/SUBJECT?format=named    each event is the bare payload; see EventFormat
//   GET  /sub/SUBJECT?token=TOKEN     with the login of POST /token
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/slow_consumer.h"
#include "server/accounts/auth.h"
#include "server/broker/endpoint.h"
#include "server/parts/http/event_format.h"
#include "transport/http/head.h"
#include "transport/ws_handshake.h"

namespace pipit::http_api {

// Why a request is not carried out. `status`: for example 404.
struct Refusal {
  int status = 0;  // 0: it is carried out
  std::string text;
  std::string allow = {};  // of 405: the method that is right
};

struct Request {
  enum class Kind : uint8_t { publish, request, subscribe, token };

  Kind kind = Kind::publish;
  std::vector<std::string> subjects;  // more than one only to subscribe
  std::string queue;
  std::optional<SlowConsumer> slow_consumer;  // what happens if it reads too slowly
  std::string token;               // of LoginTokens, in place of credentials; empty: none
  std::string inbox = "_INBOX.";   // what the subjects for replies begin with
  std::string stream;              // to read from; empty: messages are sent as they are published
  std::optional<EventId> last_id;  // of the last event that a reader of the stream has seen
  EventFormat format;
  std::string headers;     // as a block of NATS; empty: none
  int64_t timeout_ns = 0;  // of a request
  bool gzip = false;       // the body has to be inflated

  // The bytes that count for a rate, beside the body.
  size_t size() const;
};

bool is_api_path(std::string_view path);
// Why the page that has sent the request may not use the API; nothing: it may, or no page has.
std::optional<std::string> fault_of_page(const net::HttpHead& head,
                                         const net::WsHandshakeRules& rules);
// `fault`: of fault_of_page(). Also tells the log.
Refusal refuse_origin(const Endpoint& client, const std::string& fault);

// Fills in `request`.
Refusal read_request(const net::HttpHead& head, Request& request);

// Of the Authorization header.
Credentials credentials_of(const net::HttpHead& head);

}  // namespace pipit::http_api

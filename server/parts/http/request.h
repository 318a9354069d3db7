// Parses and validates the path, query and headers of an HTTP request.
//
//   POST /pub/SUBJECT                 publishes the body
//   POST /req/SUBJECT?timeout=2s      sends the body as a request, and answers with the reply
//   GET  /sub/SUBJECT?subject=OTHER   messages as server-sent events
//   GET  /sub/SUBJECT?stream=STREAM   stored messages, from Last-Event-ID on
//   GET  /sub/SUBJECT?stream=STREAM&latest=true   the newest stored message of each subject, kept current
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
#include "transport/websocket/ws_handshake.h"

namespace pipit::http_api {

// The HTTP error for a rejected request.
struct Refusal {
  int status = 0;  // 0: the request is accepted
  std::string text;
  std::string allow = {};  // for 405: the allowed method
};

struct Request {
  enum class Kind : uint8_t { publish, request, subscribe, token };

  Kind kind = Kind::publish;
  std::vector<std::string> subjects;  // more than one only to subscribe
  std::string queue;
  std::optional<SlowConsumer> slow_consumer;  // what happens if it reads too slowly
  std::string token;               // of LoginTokens, in place of credentials; empty: none
  std::string inbox = "_INBOX.";   // the prefix of reply subjects
  std::string stream;              // to read from; empty: messages are sent as they are published
  std::optional<EventId> last_id;  // of the last event that a reader of the stream has seen
  bool wants_latest = false;
  EventFormat format;
  std::string headers;     // a NATS header block, or empty
  int64_t timeout_ns = 0;  // how long POST /req waits for the reply
  bool gzip = false;       // the body has to be inflated

  // The bytes that count against the rate limit in addition to the body.
  size_t size() const;
};

bool is_api_path(std::string_view path);
// Returns an error if the request comes from an origin that may not use the API.
std::optional<std::string> fault_of_page(const net::HttpHead& head,
                                         const net::WsHandshakeRules& rules);
// Returns an error if a page of another site may have sent this request to join a queue group. Frames and images have no
// Origin. Their page cannot read the messages, but the group's workers would lose them. Call it after fault_of_page().
std::optional<std::string> fault_of_queue_member(const net::HttpHead& head,
                                                 const net::WsHandshakeRules& rules,
                                                 const Request& request);
// Logs `fault`, a result of fault_of_page(), and returns the HTTP error.
Refusal refuse_origin(const Endpoint& client, const std::string& fault);
// The same for an error that names its remedy, such as those of untrusted_page.h.
Refusal refuse_page(const Endpoint& client, const std::string& fault);

// Fills in `request`.
Refusal read_request(const net::HttpHead& head, Request& request);

// Parses the Authorization header.
Credentials credentials_of(const net::HttpHead& head);

}  // namespace pipit::http_api

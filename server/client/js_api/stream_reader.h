// Reads the messages that a consumer has now, or those of a stream, by a consumer that lives only for that.
#pragma once
#include <cstdint>
#include <functional>
#include <string>

#include "server/client/js_api/js_api_client.h"

namespace pipit {

// Called outside of deliveries after every few messages. Reading waits until it calls `go_on`.
using ReadPause = std::function<void(std::function<void()> go_on)>;

struct ConsumerRead {
  std::string stream, consumer;
  int64_t most = 0;        // messages
  int64_t timeout_ns = 0;  // for each answer
  // Called inside a delivery. False: this message is the last one that is wanted.
  std::function<bool(const JsApiClient::Answer& message)> take = nullptr;
  JsApiClient::Done done = nullptr;
  ReadPause pause = nullptr;
  std::string api_prefix = std::string(js::api::kPrefix);  // ends with a dot
};
// [the reactor of `api`, not inside a delivery] `done` is called as by read_stream().
void read_consumer(JsApiClient& api, ConsumerRead what);

struct StreamRead {
  std::string stream;
  std::string filter = {};       // a subject or pattern; empty: all messages
  bool last_of_subject = false;  // only the latest message of each subject
  int64_t since_unix_ns = 0;     // only messages that were stored then or later; 0: all
  ReadPause pause = nullptr;
};

// [the reactor of `api`, not inside a delivery] `take` is called inside a delivery with each message; then `done`,
// outside. `error`: why the stream cannot be read to its end, or nothing.
void read_stream(JsApiClient& api, const StreamRead& what,
                 std::function<void(const JsApiClient::Answer& message)> take,
                 std::function<void(const std::string& error)> done);
// Whether such an error says that the server stops.
inline bool is_shutdown(const std::string& error) { return error.ends_with("409 Server Shutdown"); }

}  // namespace pipit

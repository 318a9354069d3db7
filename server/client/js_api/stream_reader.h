// Reads messages of a stream, by a consumer that lives only for that.
#pragma once
#include <cstdint>
#include <functional>
#include <string>

#include "server/client/js_api/js_api_client.h"

namespace pipit {

struct StreamRead {
  std::string stream;
  std::string filter = {};       // a subject or pattern; empty: all messages
  bool last_of_subject = false;  // only the latest message of each subject
  int64_t since_unix_ns = 0;     // only messages that were stored then or later; 0: all
  // If not null, it is called outside of deliveries after every few messages, and reading waits until it calls `go_on`.
  std::function<void(std::function<void()> go_on)> pause = nullptr;
};

// [the reactor of `api`, not inside a delivery] `take` is called inside a delivery with each message; then `done`,
// outside. `error`: why the stream cannot be read to its end, or nothing.
void read_stream(JsApiClient& api, const StreamRead& what,
                 std::function<void(const JsApiClient::Answer& message)> take,
                 std::function<void(const std::string& error)> done);
// Whether such an error says that the server stops.
inline bool is_shutdown(const std::string& error) { return error.ends_with("409 Server Shutdown"); }

}  // namespace pipit

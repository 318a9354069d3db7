// EventStream: the answer to GET /sub, until the client disconnects. It subscribes, and detects a client that stops reading.
//
// With `stream=`, it subscribes to the history service (server/parts/history/history.h). If the account has no such stream, a
// RemoteStream asks for the messages, and a plain subscription only announces them.
//
// Proxies close idle connections after 30 to 60 s, so an idle stream gets empty comments as
// keepalives. A client whose TCP stack acknowledges none of them is disconnected. Use it on the
// client's reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/slow_consumer.h"
#include "server/broker/endpoint.h"
#include "server/parts/http/event_format.h"
#include "server/parts/http/remote_stream.h"
#include "server/parts/http/request.h"
#include "server/parts/http/stream_polls.h"
#include "transport/timer_heap.h"

namespace pipit::http_api {

class EventStream {
 public:
  // Subscribes the client. `name` differs for each subscription.
  using Subscribe = std::function<SubscribeError(std::string_view subject, std::string_view name)>;

  // The rules that `slow_consumer=` stands for.
  static std::vector<SlowConsumerRule> rules_for(const Request& request);

  // `client` outlives it.
  EventStream(Endpoint& client, EventFormat format) : client_(client), format_(format) {}

  // Makes the subscriptions of `request`. Some may remain after a refusal. `work` and `polls`: see RemoteStream.
  Refusal subscribe(const Request& request, const Subscribe& add, net::Timer& work,
                    StreamPolls& polls);
  // Null unless the stream is remote. Without a RemoteStream, each delivered message becomes an
  // event.
  RemoteStream* remote() const { return remote_.get(); }
  EventFormat format() const { return format_; }
  void count_event(size_t bytes) {
    is_quiet_ = false;
    last_event_bytes_ = bytes;
  }
  // True if write_deadline applies to `pending` bytes. One large event may take longer on a slow
  // link.
  bool is_backlog(size_t pending) const;

  // The time between two calls of check_client().
  int64_t check_interval_ns() const;
  // Returns false if the client is unreachable. `is_stuck` is true if the kernel has pending bytes,
  // and the client has acknowledged none since the last call.
  bool check_client(bool is_stuck);
  // Returns an empty comment if no event was sent since the last call.
  std::string keep_awake();
  // The final bytes, with `why` as a comment unless it is empty. The browser then reconnects, and
  // gets an error response if the cause persists.
  std::string end(std::string_view why) const;

 private:
  Refusal subscribe_to_remote(std::string_view subject, const Subscribe& add);
  // Presence has to notice sooner that a client is gone.
  int checks_per_awake() const { return client_.served().has_presence() ? 2 : 1; }

  Endpoint& client_;
  std::unique_ptr<RemoteStream> remote_;
  size_t last_event_bytes_ = 0;
  EventFormat format_;
  uint8_t stuck_checks_ = 0;  // consecutive checks without progress
  bool is_quiet_ = false;
};

}  // namespace pipit::http_api

// RemoteStream: decides when an event stream asks for the messages of a stream of another server or account. The StreamFeed
// makes the requests and reads their answers.
//
// Most calls come inside deliveries, where nothing may be published. So it arms a timer of its client, which then calls
// next_request(). Used on the reactor of the client.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "protocol/message.h"
#include "server/broker/endpoint.h"
#include "server/buffers/held_message.h"
#include "server/parts/http/request.h"
#include "server/parts/http/stream_feed.h"
#include "server/parts/http/stream_polls.h"
#include "transport/timer_heap.h"

namespace pipit::http_api {

class RemoteStream final : private StreamPolls::Reader {
 public:
  // `client`, its timer `work` and `polls` outlive it.
  RemoteStream(Endpoint& client, net::Timer& work, StreamPolls& polls, const Request& request);
  ~RemoteStream();
  RemoteStream(const RemoteStream&) = delete;

  // The reply subject of the requests.
  const std::string& inbox() const { return inbox_; }
  // True if a subscription to `subject` would get the requests or their answers.
  bool hears_itself(std::string_view subject) const;

  // The request that is due, for the client to publish.
  std::optional<HeldMessage> next_request();
  // Reads a part of an answer, and appends its events to `events`. Returns why the stream cannot be read, or nothing.
  std::string read_answer(const proto::Message& answer, std::string& events);
  // A plain subscription has got a message with this payload, which the stream may store.
  void announce(std::string_view payload);
  // Call it every few seconds. False: a request was not answered since the last call.
  bool check();

 private:
  // StreamPolls::Reader
  bool poll() override;
  void wake() override;

  void plan_request();
  void on_retry();

  Endpoint& client_;
  net::Timer& work_;
  StreamPolls& polls_;
  const std::string inbox_, group_;  // the key of its group in polls_
  StreamFeed feed_;
  std::optional<StreamPolls::Member> member_;  // set after the first response
  MemberTimer<RemoteStream> retry_timer_{*this, &RemoteStream::on_retry};
};

}  // namespace pipit::http_api

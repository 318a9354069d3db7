// PublishTracer: the publisher's side of a message trace. It decides whether a message is traced, starts the MessageTrace, and
// pauses a publisher whose traces pile up. delivery_trace.cc has the subscribers' side.
//
// Used on the thread of the publisher's reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "protocol/message.h"
#include "server/broker/trace/message_trace.h"

namespace pipit {

class Endpoint;

class PublishTracer {
 public:
  // A trace is much larger than its message. After this number of events the publisher pauses until its last trace is sent,
  // so that one read full of messages does not fill the memory.
  static constexpr size_t kMaxEvents = 256;

  enum class Action : uint8_t {
    none,    // publish the message without a trace
    trace,   // call start()
    drop,    // it is trace-only, and its destination is invalid
    refuse,  // the publisher may not publish to the destination
  };
  struct Decision {
    Action action = Action::none;
    std::string_view destination = {};  // points into the headers or the account's options
    bool only = false;                  // the message is not to be delivered
  };

  // Call it once for a message, because it draws the sample for `traceparent`.
  static Decision decide(const Endpoint& publisher, std::string_view headers);
  // `message`: as it was published. `error`: why it is refused, or empty. The caller calls MessageTrace::done().
  static MessageTrace::Ref start(const Endpoint& publisher, const Decision& decision,
                                 const proto::Message& message, std::string_view error);
  // Routes `message`, and may pause the publisher until `trace` is sent.
  void publish(Endpoint& publisher, const proto::Message& message, MessageTrace& trace);

  // Sends the trace of a message that is refused for its size. `headers`: as far as they have arrived.
  static void trace_too_large(const Endpoint& publisher, std::string_view subject,
                              std::string_view headers, size_t size);

 private:
  uint16_t events_ = 0;  // since the last pause; at most kMaxEvents
};

}  // namespace pipit

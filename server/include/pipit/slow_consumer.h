// pipit/slow_consumer.h -- what happens to messages for a client that reads them too slowly.
//
// Part of pipit/options.h. The key in a configuration file is `slow_consumer`.
#pragma once
#include <pipit/abi.h>

#include <cstdint>
#include <string>

namespace pipit {

enum class SlowConsumer : uint8_t {
  // Every message waits. The client is disconnected when Options::max_pending bytes are waiting, or the oldest of
  // them for longer than Options::write_deadline_ns.
  disconnect,
  drop_oldest,  // the newest megabyte waits, older messages are dropped
  keep_newest,  // the newest message of each subject waits, older ones are dropped
};

// What happens to a connection whose waiting bytes are not all written within the write deadline.
enum class WriteTimeout : uint8_t {
  standard,  // `close` for clients of NATS and HTTP, `retry` for MQTT clients and leaf nodes
  close,     // it is closed as a slow consumer
  retry,     // it stays open if it has taken any bytes in that time; max_pending still applies
};

// The first rule whose subject matches a message applies; without a match, the slow client is
// disconnected. The server never drops replies (subjects that begin with "_INBOX.", and the reply
// subjects of the client's last 1,024 requests), consumer deliveries, or queue group messages.
// These may overtake waiting messages, and max_pending and the write deadline apply to them.
//
// A client that unsubscribes or drains still receives the subscription's waiting messages. An
// in-process client counts as slow when its callbacks need more than 95 % of its reactor's time.
struct SlowConsumerRule {
  std::string subject = ">";  // may have wildcards; if it begins with one, it does not match "$..."
  SlowConsumer action = SlowConsumer::disconnect;
  bool operator==(const SlowConsumerRule&) const = default;
};

}  // namespace pipit

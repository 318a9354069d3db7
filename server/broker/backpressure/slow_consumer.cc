#include "server/broker/backpressure/slow_consumer.h"

#include <algorithm>
#include <string>

#include "protocol/to_size.h"
#include "server/broker/backpressure/slow_client_remedy.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"

namespace pipit {

Delivered check_pending(Endpoint& client, size_t pending) {
  Reactor& reactor = client.reactor();
  const auto max = to_size(reactor.settings().options.max_pending);
  if (pending <= std::min(max / 4 * 3, reactor.memory().stall_size())) [[likely]]
    return Delivered::yes;
  if (pending > max) {
    close_slow_consumer(client, proto::CloseReason::slow_consumer_pending);
    return Delivered::no;
  }
  // The message is dropped for this subscriber. A queue group tries another member.
  if (reactor.settings().options.no_fast_producer_stall)
    return pending > max / 4 * 3 ? Delivered::no : Delivered::yes;
  client.stats().count_stall();
  return Delivered::behind;
}

void close_slow_consumer(Endpoint& client, proto::CloseReason reason, std::string_view cause) {
  if (client.closing()) return;
  Reactor& reactor = client.reactor();
  ++reactor.counters().slow_consumers;
  if (client.is_link()) ++reactor.counters().slow_links;
  client.account().slow_consumers.fetch_add(1, std::memory_order_relaxed);
  std::string line = "Slow Consumer Detected: ";
  if (cause.empty())
    line += std::string(proto::reason_text(reason)) + " of " +
            std::to_string(client.pending_bytes()) + " bytes pending";
  line.append(cause);
  const MessageCount lost = client.pending_messages();
  if (client.is_link()) line += "; " + lost_text(lost);
  LogLevel level = client.is_link() ? LogLevel::warning : LogLevel::info;
  // Clients on sockets reconnect, but an in-process client stays closed.
  if (client.way() == kInProcess) {
    level = LogLevel::error;
    if (cause.empty()) line += ": its callbacks are too slow for its messages";
    line += "; this in-process client is closed permanently; ";
    line += kSlowClientRemedy;
  }
  client.say(level, line);
  ConnectionSnapshot last = client.snapshot(false);
  last.stop_ns = reactor.broker().wall_ns(reactor.now());
  last.reason = proto::reason_text(reason);
  reactor.broker().incidents.cut_off(last, lost);
  client.close(reason);
}

void close_for_memory(Endpoint& client) {
  close_slow_consumer(client, proto::CloseReason::slow_consumer_pending,
                      "the server is at its memory_limit, and holds " +
                          std::to_string(client.backlog().bytes) + " bytes for this client");
}

void count_dropped(Endpoint& client, uint64_t messages) {
  client.stats().count_dropped(messages, client.reactor().now_ns());
  client.reactor().counters().dropped_msgs += messages;
}

}  // namespace pipit

// The wait for the worker of a lingering job (key_order.h). A pause of the server extends it, as it extends ack_wait.
#pragma once
#include <algorithm>
#include <cstdint>

#include "jetstream/config/consumer_config.h"
#include "protocol/instant.h"
#include "protocol/peer_time.h"

namespace pipit::js {

// Only the end of the wait is stored, so this assumes the longest backoff.
inline PeerWait linger_wait(const ConsumerRules& rules, Instant until) {
  int64_t span_ns = rules.ack_wait_ns;
  for (const int64_t each_ns : rules.backoff_ns) span_ns = std::max(span_ns, each_ns);
  const int64_t since_ns = std::max(until.ns(), span_ns) - span_ns;
  return {since_ns, until.ns() - since_ns};
}

}  // namespace pipit::js

// TraceRequest: the trace options in a message's headers (ADR-41). Its views point into the header
// block.
#pragma once
#include <string>
#include <string_view>

namespace pipit {

struct TraceRequest {
  static constexpr std::string_view kDestination = "Nats-Trace-Dest";
  // Replaces the destination to stop any further tracing of the message.
  static constexpr std::string_view kDisabled = "trace disabled";

  explicit TraceRequest(std::string_view headers);

  std::string_view destination;  // the trace's subject; empty: not given
  bool only = false;             // the message itself is not to be delivered; needs a destination
  bool sampled = false;          // `traceparent` asks for a trace, and no destination is given
};

// All headers as a JSON object of arrays, sorted by name.
std::string headers_as_json(std::string_view headers);

}  // namespace pipit

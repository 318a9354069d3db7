// TraceRequest: what the headers of a message say about its trace (ADR-41). Views into the block.
#pragma once
#include <string>
#include <string_view>

namespace pipit {

struct TraceRequest {
  static constexpr std::string_view kDestination = "Nats-Trace-Dest";
  // In its place once the rest of the way is not to be traced.
  static constexpr std::string_view kDisabled = "trace disabled";

  explicit TraceRequest(std::string_view headers);

  std::string_view destination;  // where the trace goes; empty: not said
  bool only = false;             // the message itself is not to be delivered; needs a destination
  bool sampled = false;          // `traceparent` asks for a trace, and no destination is given
};

// All headers as a JSON object of arrays, sorted by name.
std::string headers_as_json(std::string_view headers);

}  // namespace pipit

// Proves which headers ask for a trace.
#include "server/broker/trace/trace_request.h"

#include <doctest/doctest.h>

namespace trace_request_test {

using pipit::headers_as_json;
using pipit::TraceRequest;

TEST_CASE("a destination asks for a trace, and may ask for nothing else") {
  const TraceRequest all("NATS/1.0\r\nNats-Trace-Dest:  here \r\nNats-Trace-Only: TRUE\r\n\r\n");
  CHECK(all.destination == "here");
  CHECK(all.only);
  CHECK_FALSE(TraceRequest("NATS/1.0\r\nNats-Trace-Only: 1\r\n\r\n").only);
  CHECK(TraceRequest("NATS/1.0\r\nnats-trace-dest: here\r\n\r\n").destination.empty());
  CHECK(TraceRequest("NATS/1.0\r\nNats-Trace-Dest: trace disabled\r\n\r\n").destination.empty());
  for (const char* broken :
       {"", "NATS/1.0", "NATS/1.0\r\nNats-Trace-Dest: cut", "\r\n:\r\n: x\r\n"})
    CHECK(TraceRequest(broken).destination.empty());
}

TEST_CASE("traceparent asks for one if it is sampled") {
  const auto sampled = [](const std::string& value) {
    return TraceRequest("NATS/1.0\r\nTraceParent: " + value + "\r\n\r\n").sampled;
  };
  const std::string ids = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-";
  CHECK(sampled(ids + "01"));
  CHECK(sampled(ids + "0B"));
  CHECK_FALSE(sampled(ids + "00"));
  CHECK_FALSE(sampled(ids + "0x"));
  CHECK_FALSE(sampled(ids + "1"));
  CHECK(sampled("a-b-c-01"));
  CHECK_FALSE(sampled("01"));
}

TEST_CASE("headers are told sorted, those of one name together") {
  CHECK(headers_as_json("NATS/1.0\r\nb: 1\r\na: \"\r\nb:2\r\nnone:\r\n\r\n") ==
        R"({"a":["\""],"b":["1","2"]})");
}

}  // namespace trace_request_test

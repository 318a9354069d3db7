// Proves that the answers of a stream to a publish are read as nats-server writes them.
#include "protocol/jetstream/pub_ack_text.h"

#include <doctest/doctest.h>

#include <string>

namespace pub_ack_text_test {

using namespace pipit::js;

TEST_CASE("an acknowledgement has a stream and a sequence") {
  const PubAckText ack =
      scan_pub_ack(R"({"stream":"S","domain":"hub","seq":18446744073709551615})");
  CHECK((ack.stream == "S" && ack.seq == UINT64_MAX && !ack.error && !ack.is_duplicate));
}

TEST_CASE("a duplicate is noticed with and without a space") {
  CHECK(scan_pub_ack(R"({"stream":"S","seq":7,"duplicate": true})").is_duplicate);
  CHECK(scan_pub_ack(R"({"stream":"S", "seq": 7,"duplicate":true})").is_duplicate);
  CHECK(scan_pub_ack(R"({"stream":"S", "seq": 7,"duplicate":true})").seq == 7);
  CHECK(!scan_pub_ack(R"({"stream":"S","seq":7,"duplicate":false})").is_duplicate);
}

TEST_CASE("an error has a description") {
  const PubAckText ack = scan_pub_ack(
      R"({"error":{"code":503,"err_code":10077,"description":"full"},"stream":"S","seq":0})");
  CHECK((ack.stream == "S" && ack.seq == 0 && ack.error == ApiError{503, 10077, "full"}));
}

TEST_CASE("other texts are no acknowledgement") {
  for (const char* const text : {"", "ok", "{", R"(x{"stream":"S","seq":1})", R"({"stream":)",
                                 R"({"stream":1,"seq":"1"})", R"({"stream":")"}) {
    const PubAckText ack = scan_pub_ack(text);
    CHECK((ack.stream.empty() && ack.seq == 0 && !ack.error));
  }
}

}  // namespace pub_ack_text_test

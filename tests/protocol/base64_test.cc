// Proves base64 against the vectors of RFC 4648, the way back for all bytes, and what is refused.
#include "protocol/base64.h"

#include <doctest/doctest.h>

namespace base64_test {

using namespace pipit::proto;

TEST_CASE("the vectors of RFC 4648") {
  CHECK(base64_encode("") == "");
  CHECK(base64_encode("f") == "Zg==");
  CHECK(base64_encode("fo") == "Zm8=");
  CHECK(base64_encode("foo") == "Zm9v");
  CHECK(base64_encode("foobar") == "Zm9vYmFy");
  CHECK(base64_encode("\xfb\xff") == "+/8=");
}

TEST_CASE("what was encoded is decoded to the same bytes") {
  std::string bytes;
  for (int i = 0; i < 256; ++i) {
    CHECK(base64_decode(base64_encode(bytes)) == bytes);
    bytes += static_cast<char>(i * 7);
  }
}

TEST_CASE("wrong lengths, letters and padding are refused") {
  for (const char* text :
       {"Z", "Zg", "Zg=", "Zg===", "Zg==Zg==", "=g==", "Z===", "====", "Zm9-", "Zm 9", "Zm9v\n"}) {
    CAPTURE(text);
    CHECK_FALSE(base64_decode(text).has_value());
  }
}

TEST_CASE("unused bits may be anything") { CHECK(base64_decode("Zh==") == "f"); }

TEST_CASE("the form for addresses has no padding") {
  CHECK(base64url_encode("\xfb\xff") == "-_8");
  CHECK(base64url_decode("-_8") == "\xfb\xff");
  CHECK(base64url_decode("") == "");
  for (const char* text : {"-_8=", "+/8", "Z", "Zm9vZ", "Zm 9"})
    CHECK_FALSE(base64url_decode(text));
}

}  // namespace base64_test

// Proves that the end of a request's body is found, however its bytes are cut.
#include "transport/http/body.h"

#include <doctest/doctest.h>

#include <cstddef>
#include <string>
#include <string_view>

#include "pipit_config.h"
#include "transport/http/gzip.h"
#include "transport/http/head.h"

namespace http_body_test {

using pipit::net::BodyDecoder;

namespace {

const std::string kChunked = "POST /pub/a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";

// The data of the body of the request `bytes`, "|" and what follows the body; or the fault.
std::string read(const std::string& bytes) {
  std::string first;
  for (const size_t piece : {bytes.size(), size_t{1}, size_t{2}, size_t{3}, size_t{7}}) {
    pipit::net::HttpHead head;
    size_t size = 0;
    REQUIRE(pipit::net::parse_http_head(bytes, head, size, pipit::net::HttpBody::allowed) ==
            pipit::net::HttpParse::done);
    BodyDecoder body(head);
    std::string data, rest;
    for (size_t at = size; at < bytes.size() && body.fault().empty(); at += piece) {
      std::string_view part = std::string_view(bytes).substr(at, piece);
      body.take(part, &data);
      rest += part;
    }
    const std::string now = !body.fault().empty() ? std::string(body.fault())
                            : body.complete()     ? data + "|" + rest
                                                  : "more";
    if (first.empty()) first = now;
    CHECK(now == first);
  }
  return first;
}

}  // namespace

TEST_CASE("a body has the length that was said before it") {
  CHECK(read("POST /pub/a HTTP/1.1\r\n\r\nGET") == "|GET");
  CHECK(read("POST /pub/a HTTP/1.1\r\nContent-Length: 3\r\n\r\nabcGET") == "abc|GET");
  CHECK(read("POST /pub/a HTTP/1.1\r\nContent-Length: 3\r\n\r\nab") == "more");
}

TEST_CASE("a body in chunks ends after its trailers") {
  CHECK(read(kChunked + "0\r\n\r\nGET") == "|GET");
  CHECK(read(kChunked + "2\r\n\r\n\r\nA\r\n0123456789\r\n0\r\n\r\nGET") == "\r\n0123456789|GET");
  CHECK(
      read(kChunked + "0003 ;name=\"a;b\"\r\nabc\r\n1 \r\nd\r\n0;last\r\nX: 1\r\nY:\r\n\r\nGET") ==
      "abcd|GET");
  for (const char* part : {"", "1", "1\r\na", "1\r\na\r\n", "1\r\na\r\n0\r\n", "0\r\nX: 1\r\n"})
    CHECK(read(kChunked + part) == "more");
}

TEST_CASE("malformed chunks are refused") {
  const std::string malformed = "malformed chunk in the body";
  for (const char* part : {"1\na", "1 2\r\n", "1;a\nb", "1\r\nab\r\n", "1\r\na\n", "1\r\na\r\r",
                           "0\r\n\n", "0\r\nX\n\r\n", "0\r\n\r\r", "2x\r\n"})
    CHECK(read(kChunked + part) == malformed);
  for (const char* part : {"\r\n", "x", "-1\r\n", " 1\r\n", ";a\r\n", "1\r\na\r\n\r\n"})
    CHECK(read(kChunked + part) == "a chunk of the body has no size");
  CHECK(read(kChunked + "ffffffffffffffff\r\n") == "a chunk of the body is too large");
}

// Another server in between may see the end of the body elsewhere.
TEST_CASE("headers that two readers may understand differently are refused") {
  const std::string chunked = "Transfer-Encoding: chunked\r\n";
  const std::string both = "a request has either Content-Length or Transfer-Encoding, not both";
  CHECK(read("POST / HTTP/1.1\r\nContent-Length: 3\r\n" + chunked + "\r\n") == both);
  CHECK(read("POST / HTTP/1.0\r\n" + chunked + "\r\n") == "Transfer-Encoding needs HTTP/1.1");
  const std::string other = "the only supported Transfer-Encoding is chunked";
  CHECK(read("POST / HTTP/1.1\r\n" + chunked + chunked + "\r\n") == other);
  CHECK(read("POST / HTTP/1.1\r\nTransfer-Encoding: gzip, chunked\r\n\r\n") == other);
}

#if PIPIT_DEFLATE
TEST_CASE("the members of a gzip body are joined, and count together for the limit") {
  const std::string_view abc(
      "\x1f\x8b\x08\0\0\0\0\0\x02\x03\x4b\x4c\x4a\x06\0\xc2\x41\x24\x35\x03\0\0\0", 23);
  std::string members, text;
  for (int i = 0; i < 5000; ++i) {
    members += abc;
    text += "abc";
  }
  const auto joined = pipit::net::gunzip(members, text.size());
  REQUIRE(joined.ok());
  CHECK(joined.value() == text);
  CHECK(!pipit::net::gunzip(members, text.size() - 1).ok());
}
#endif

}  // namespace http_body_test

// Header blocks as they are changed: what is taken out, put in, and what stays as it was.
#include "protocol/header_edit.h"

#include <doctest/doctest.h>

#include "protocol/headers.h"

namespace header_edit_test {

namespace {

using namespace pipit::proto;

TEST_CASE("a header is put behind the others, and begins a block where there is none") {
  std::string block;
  append_header(block, "A", "1");
  CHECK(block == "NATS/1.0\r\nA: 1\r\n\r\n");
  append_header(block, "B", "two words");
  CHECK(block == "NATS/1.0\r\nA: 1\r\nB: two words\r\n\r\n");
  CHECK(is_header_block(block));
  for (const char* none : {"x", "\r", "\r\n"}) {  // as clients may publish them
    block = none;
    append_header(block, "A", "1");
    CHECK(block == "NATS/1.0\r\nA: 1\r\n\r\n");
  }
}

TEST_CASE("a header that is set takes the first one's place") {
  std::string block = "NATS/1.0\r\nA: 1\r\nB:2\r\nA: 3\r\n\r\n";
  set_header(block, "A", "longer");
  CHECK(block == "NATS/1.0\r\nA: longer\r\nB:2\r\nA: 3\r\n\r\n");
  set_header(block, "B", "");
  CHECK(block == "NATS/1.0\r\nA: longer\r\nB:\r\nA: 3\r\n\r\n");
  set_header(block, "C", "4");
  CHECK(block == "NATS/1.0\r\nA: longer\r\nB:\r\nA: 3\r\nC: 4\r\n\r\n");
}

TEST_CASE("all headers of a name are removed, and none that only begins so") {
  std::string block = "NATS/1.0\r\nA: 1\r\nA: 2\r\nAb: A: 3\r\nA: 4\r\n\r\n";
  remove_header(block, "A");
  CHECK(block == "NATS/1.0\r\nAb: A: 3\r\n\r\n");
  remove_header(block, "a");
  CHECK(block == "NATS/1.0\r\nAb: A: 3\r\n\r\n");
}

TEST_CASE("nobody keeps a header that the server says, however it is written") {
  const auto said = [](std::string block) {
    replace_headers(block, "Nats-Request-Info", "true");
    return block;
  };
  const std::string line = "Nats-Request-Info: true\r\n\r\n";
  CHECK(said("") == "NATS/1.0\r\n" + line);
  CHECK(said("NATS/1.0\r\nNats-Request-Info: a\r\nA: b\r\nnats-request-INFO: c\r\n"
             "Nats-Request-Info : d\r\nNats-Request-Info-Not: e\r\n\r\n") ==
        "NATS/1.0\r\nA: b\r\nNats-Request-Info-Not: e\r\n" + line);
  // Clients may send what is no block.
  CHECK(said("x") == "NATS/1.0\r\n" + line);
  CHECK(said("\r\n") == "NATS/1.0\r\n" + line);
  for (const char* before :
       {"NATS/1.0\nA: b\r\n", "NATS/1.0\rA: b\r\n", "NATS/1.0\r\nA: b\n", "NATS/1.0\r\nA: b\r",
        "NATS/1.0\r\nA: b\r\n\r\n", "NATS/1.0\r\nA: b\r\n ", "NATS/1.0\r\nA: b\r\nNmqtt-Kept-"})
    CHECK(said(before + std::string("Nats-Request-Info: a\r\n\r\n")) ==
          "NATS/1.0\r\nA: b\r\n" + line);
  CHECK(said("NATS/1.0 100 Idle\nNats-Request-Info: a\r\n\r\n") == "NATS/1.0 100 Idle\r\n" + line);
  CHECK(said("NATS/1.0  Nats-Request-Info: a\r\n\r\n") == "NATS/1.0\r\n" + line);
  CHECK(said("NATS/1.0\r\nNats-Request-Info: a") == "NATS/1.0\r\n" + line);
}

TEST_CASE("headers are removed by what their names begin with") {
  std::string block =
      "NATS/1.0\r\nNats-Schedule: x\r\nKeep: Nats-Schedule\r\n"
      "Nats-Schedule-TTL: 1\r\nNats-Scheduler: s\r\n\r\n";
  remove_headers_beginning(block, "Nats-Schedule");
  CHECK(block == "NATS/1.0\r\nKeep: Nats-Schedule\r\n\r\n");
}

TEST_CASE("the lines between many removed ones keep their order") {
  std::string block, kept;
  for (int i = 0; i < 1000; ++i) {
    append_header(block, "A", "1");
    append_header(block, "B", std::to_string(i));
    append_header(kept, "B", std::to_string(i));
  }
  std::string replaced = block;
  remove_header(block, "A");
  CHECK(block == kept);
  replace_headers(replaced, "a", "2");
  append_header(kept, "a", "2");
  CHECK(replaced == kept);
}

TEST_CASE("a block without a header left is empty") {
  std::string block = "NATS/1.0\r\nA: 1\r\n\r\n";
  remove_header(block, "A");
  CHECK(block.empty());
  remove_header(block, "A");
  remove_headers_beginning(block, "A");
  CHECK(block.empty());
}

}  // namespace

}  // namespace header_edit_test

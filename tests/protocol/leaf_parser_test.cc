#include "protocol/leaf/leaf_parser.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "protocol/leaf/leaf_hello.h"
#include "protocol/leaf/leaf_writer.h"

namespace pipit::proto::leaf_parser_test {
namespace {

// What the parser finds in `text`, a line for each operation. It is given `step` more bytes at a time.
std::vector<std::string> found_in(const std::string& text, size_t step, size_t max_line = 1024) {
  LeafParser parser(max_line);
  std::vector<std::string> found;
  std::string rest;
  for (size_t at = 0; at < text.size(); at += step) {
    rest += text.substr(at, step);
    while (!rest.empty()) {
      std::string_view bytes = rest;
      const LeafEvent event = parser.next(bytes);
      const LeafArgs& args = parser.args();
      if (event == LeafEvent::need_more || event == LeafEvent::payload_pending) break;
      std::string line;
      const auto add = [&line](std::string_view word) { line.append(word).append("|"); };
      if (event == LeafEvent::message) {
        for (const std::string_view word : {args.message.subject, args.message.reply, args.groups,
                                            args.message.headers(), args.message.body()})
          add(word);
      } else if (event == LeafEvent::interest || event == LeafEvent::no_interest) {
        add(event == LeafEvent::interest ? "+" : "-");
        add(args.subject);
        add(args.queue);
        if (!args.queue.empty()) add(std::to_string(args.weight));
      } else if (event == LeafEvent::fault) {
        found.emplace_back(args.too_long ? "too long" : "fault");
        return found;
      } else {
        add(std::to_string(static_cast<int>(event)));
        add(event == LeafEvent::info || event == LeafEvent::err ? args.text : "");
      }
      found.push_back(line);
      rest.erase(0, rest.size() - bytes.size());
    }
  }
  return found;
}

TEST_CASE("every line of the protocol, however it is cut") {
  const std::string text =
      "LS+ a.b\r\nLS+ a q 3\r\nls- a q\r\nLS+ a q x\r\nLMSG a 2\r\nhi\r\nLMSG a r 0\r\n\r\n"
      "LMSG a | q1 q2 2\r\nhi\r\nLMSG a + r q1 2\r\n\r\n\r\nHMSG a 2 4\r\nh:hi\r\nHMSG a r 2 "
      "2\r\nh:\r\n"
      "HMSG a + r q1 q2 2 3\r\nh:x\r\nPING\r\nINFO {\"a\":1} \r\n-ERR 'no'\r\n";
  const std::vector<std::string> expected = {
      "+|a.b||",         "+|a|q|3|",      "-|a|q|1|",      "+|a|q|1|",   "a||||hi|",
      "a|r||||",         "a||q1 q2||hi|", "a|r|q1||\r\n|", "a|||h:|hi|", "a|r||h:||",
      "a|r|q1 q2|h:|x|", "7||",           "5|{\"a\":1}|",  "10|'no'|"};
  for (const size_t step : {size_t{1}, size_t{2}, size_t{7}, text.size()})
    CHECK(found_in(text, step) == expected);
}

TEST_CASE("what no leaf node says ends the connection") {
  for (const char* const line :
       {"LS+\r\n", "LS+ a q\r\n", "LS+ a q 1 2\r\n", "LMSG a\r\n", "LMSG a x\r\n",
        "LMSG a ? r q 1\r\n", "HMSG a 3 2\r\nhi\r\n", "LMSG a 2\r\nhiyy", "SUB a 1\r\n", "\r\n",
        "LMSG a 1234567890\r\n"})
    CHECK(found_in(line, 1) == std::vector<std::string>{"fault"});
  CHECK(found_in("LS+ " + std::string(2000, 'a') + "\r\n", 100) ==
        std::vector<std::string>{"too long"});
}

TEST_CASE("the writer's lines are read back") {
  std::string text(256, '\0');
  char* at = write_interest(text.data(), "a", "q", 12);
  at = write_interest(at, "a", "q", 0);
  at = write_interest(at, "b", {}, 1);
  at = write_leaf_message(at, "a", "r", "q1 q2", {}, "0");
  text.resize(static_cast<size_t>(at - text.data()));
  CHECK(text == "LS+ a q 12\r\nLS- a q\r\nLS+ b\r\nLMSG a + r q1 q2 0\r\n");
  CHECK(found_in(text + "\r\n", 5) ==
        std::vector<std::string>{"+|a|q|12|", "-|a|q|1|", "+|b||", "a|r|q1 q2|||"});
}

TEST_CASE("the CONNECT of a leaf node may be longer than other lines") {
  const auto event_of = [](const std::string& verb, size_t size, const char* end) {
    LeafParser parser(20, 100);
    const std::string line = verb + std::string(size, 'a') + end;
    std::string_view bytes = line;
    return parser.next(bytes);
  };
  CHECK(event_of("CONNECT ", 80, "\r\n") == LeafEvent::connect);
  CHECK(event_of("CONNECT ", 80, "") == LeafEvent::need_more);
  CHECK(event_of("CONNECT ", 100, "") == LeafEvent::fault);
  CHECK(event_of("INFO ", 80, "\r\n") == LeafEvent::fault);
}

TEST_CASE("an INFO with permissions, and one that is none") {
  const auto info = read_leaf_info(
      R"({"client_id":7,"leafnode_urls":["h:1"],"import":{"allow":["a.>"]},"export":{"deny":["b"]},"port":1})");
  REQUIRE(info);
  CHECK(info->client_id == 7);
  CHECK(info->leaf_urls == std::vector<std::string>{"h:1"});
  CHECK(info->import_rules.allow == std::vector<std::string>{"a.>"});
  CHECK(info->export_rules.deny == std::vector<std::string>{"b"});
  for (const char* const text : {"", "[]", "{", "7"}) CHECK_FALSE(read_leaf_info(text));
}

}  // namespace
}  // namespace pipit::proto::leaf_parser_test

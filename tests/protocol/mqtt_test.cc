#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <vector>

#include "protocol/mqtt/packets.h"
#include "protocol/mqtt/topics.h"
#include "protocol/mqtt/writer.h"
#include "protocol/subject.h"

using namespace pipit::proto::mqtt;  // NOLINT
using namespace std::string_literals;
using namespace std::string_view_literals;

namespace {

std::string connect_packet(std::string_view client_id, Version version) {
  std::string body = "\0\4MQTT"s;
  body += static_cast<char>(version);
  body += "\2\0\x3c"sv;
  if (version == Version::v5) body += "\5\x11\0\0\0\7"sv;
  append_text(body, client_id);
  return packet(Packet::connect, 0, body);
}

}  // namespace

TEST_CASE("MQTT: topics are the subjects of nats-server") {
  const std::pair<std::string_view, std::string_view> pairs[] = {
      {"a/b", "a.b"},
      {"a.b", "a//b"},
      {"/a", "/.a"},
      {"a/", "a./"},
      {"a//b", "a./.b"},
      {"/", "/./"},
      {"//", "/././"},
      {"a..b", "a////b"},
      {"a/./b", "a.//.b"},
      {"a./b", "a//.b"},
      {"a/.b", "a.//b"},
      {"192.168.1.7", "192//168//1//7"},
      {"living room/temp", "living/_room.temp"}};
  for (const auto& [topic, subject] : pairs) {
    CHECK(subject_of_topic(topic) == subject);
    CHECK(topic_of_subject(subject) == topic);
  }
}

// Every text of up to five of these characters, as a topic and as a subject.
TEST_CASE("MQTT: each topic has a subject of its own, and each subject a topic") {
  constexpr std::string_view kCharacters = "a/. %2F_!t*>+\xc3";
  std::vector<std::string> texts = {""};
  for (size_t from = 0, length = 1; length <= 4; ++length) {
    const size_t end = texts.size();
    for (; from < end; ++from)
      for (const char c : kCharacters) texts.push_back(texts[from] + c);
  }
  for (const std::string_view more :
       {"a%2Fb"sv, "a%252Fb"sv, "%2F"sv, "a%2Fb%2Fc"sv, "%2A"sv, "/!t"sv, "a/!n.b"sv, "%C3"sv}) {
    texts.emplace_back(more);
  }
  size_t wrong = 0;
  for (const std::string& text : texts) {
    if (is_valid_topic(text) && is_text(text)) {
      const std::string subject = subject_of_topic(text);
      wrong += !pipit::proto::is_valid_literal(subject) || topic_of_subject(subject) != text;
    }
    if (text != "/" && pipit::proto::is_valid_literal(text)) {
      const std::string topic = topic_of_subject(text);
      wrong += !is_valid_topic(topic) || !is_text(topic) || subject_of_topic(topic) != text;
    }
  }
  CHECK(wrong == 0);
}

TEST_CASE("MQTT: the innermost of nested escapes decides what a level means") {
  std::string nested = "a%";
  for (int i = 0; i < 30'000; ++i) nested += "25";
  CHECK(subject_of_topic(nested) == nested);
  CHECK(topic_of_subject(nested) == nested);
  CHECK(subject_of_topic(nested + "252B") == nested + "2B");
  CHECK(topic_of_subject(nested + "2B") == nested + "252B");
  CHECK(subject_of_topic(nested + "2B%2541") == nested + "2B%2541");
}

TEST_CASE("MQTT: filters") {
  for (const std::string_view valid : {"#", "+", "a/#", "+/a/+", "/#", "/", "a b/+", "*"})
    CHECK(is_valid_filter(valid));
  for (const std::string_view invalid : {"", "a/#/b", "a+/b", "a/b#", "#/a", "a/+b"})
    CHECK_FALSE(is_valid_filter(invalid));
  CHECK(pattern_of_filter("a/+/#") == "a.*.>");
  CHECK(pattern_of_filter("st/*") == "st./*");
  CHECK(filter_of_pattern("a.*.>") == "a/+/#");
  CHECK(filter_of_pattern("a//b./") == "a.b/");
}

TEST_CASE("MQTT: a packet cut anywhere is not complete, and nothing else") {
  const std::string text = connect_packet("lamp", Version::v5);
  for (size_t size = 0; size < text.size(); ++size) {
    Frame frame;
    const Framing framing = read_frame(std::string_view(text).substr(0, size), frame);
    CHECK((framing == Framing::need_more || frame.size() == text.size()));
  }
  Frame frame;
  REQUIRE(read_frame(text, frame) == Framing::known);
  const std::string_view body = std::string_view(text).substr(frame.header_size);
  ConnectPacket whole;
  CHECK(read_connect(body, whole) == Reason::success);
  CHECK(whole.client_id == "lamp");
  CHECK(whole.properties.session_expiry == 7);
  for (size_t size = 0; size < body.size(); ++size) {
    ConnectPacket cut;
    CHECK(is_error(read_connect(body.substr(0, size), cut)));
  }
}

TEST_CASE("MQTT: what is not allowed in packets") {
  Frame frame;
  CHECK(read_frame("\0\0"sv, frame) == Framing::malformed);
  CHECK(read_frame("\x80\0"sv, frame) == Framing::malformed);  // SUBSCRIBE needs the flags 2
  CHECK(read_frame("\x30\xff\xff\xff\xff\1"sv, frame) == Framing::malformed);
  PublishPacket publish;
  CHECK(read_publish(6, "\0\1a\0\1"sv, Version::v311, publish) == Reason::malformed_packet);
  CHECK(read_publish(2, "\0\1a\0\0"sv, Version::v311, publish) == Reason::protocol_error);
  CHECK(read_publish(0, "\0\1\xff"sv, Version::v311, publish) == Reason::malformed_packet);
  CHECK(read_publish(0, "\0\2a\0"sv, Version::v311, publish) == Reason::malformed_packet);
  // A property twice, one that has no place here, and one that does not exist.
  CHECK(read_publish(0, "\0\1a\4\1\1\1\1"sv, Version::v5, publish) == Reason::protocol_error);
  CHECK(read_publish(0, "\0\1a\3\x21\0\1"sv, Version::v5, publish) == Reason::malformed_packet);
  CHECK(read_publish(0, "\0\1a\2\x7f\0"sv, Version::v5, publish) == Reason::malformed_packet);
  SubscribePacket subscribe;
  CHECK(read_subscribe("\0\1"sv, Version::v311, subscribe) == Reason::protocol_error);
  CHECK(read_subscribe("\0\1\0\1a\3"sv, Version::v311, subscribe) == Reason::malformed_packet);
}

TEST_CASE("MQTT: lengths of packets that are written") {
  for (const size_t size : {0, 100, 127, 128, 16383, 16384, 2097151, 2097152}) {
    const std::string text = packet(Packet::publish, 0, std::string(size, 'x'));
    Frame frame;
    REQUIRE(read_frame(text, frame) == Framing::known);
    CHECK(frame.body_size == size);
    CHECK(frame.size() == text.size());
  }
  CHECK(acknowledgement(Packet::puback, Version::v5, 258, Reason::success) == "\x40\2\1\2"sv);
  CHECK(acknowledgement(Packet::pubrel, Version::v311, 1, Reason::success) == "\x62\2\0\1"sv);
}

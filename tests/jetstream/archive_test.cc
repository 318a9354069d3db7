// Proves the formats of backups against known values, and that what is damaged is a fault.
#include <doctest/doctest.h>

#include <string>

#include "jetstream/archive/archive_entries.h"
#include "jetstream/archive/consumer_file.h"
#include "jetstream/archive/crc32c.h"
#include "jetstream/archive/highway_hash.h"
#include "jetstream/archive/s2_block.h"
#include "jetstream/archive/s2_stream.h"
#include "jetstream/archive/tar_reader.h"

namespace archive_test {

namespace {

using namespace pipit;
using namespace pipit::js::archive;

struct TextSink final : ByteSink {
  std::string text;
  Result<void> write(std::string_view bytes) override {
    text += bytes;
    return {};
  }
};

std::string compressed(std::string_view text) {
  TextSink sink;
  S2Writer writer(sink);
  REQUIRE(writer.write(text).ok());
  REQUIRE(writer.end().ok());
  return sink.text;
}

Result<std::string> decompressed(std::string_view bytes) {
  TextSource source(bytes);
  S2Reader reader(source);
  std::string text;
  if (auto read = read_rest(reader, 64u << 20, text); !read) return read.take_error();
  return text;
}

std::string words(size_t count) {
  std::string text;
  for (size_t i = 0; i < count; ++i) text += std::to_string(i * i % 9973) + ' ';
  return text;
}

std::string decoded(std::string_view block) {
  std::string out;
  const auto done = decode_s2_block(block, 1000, out);
  return done ? out : "fault";
}

}  // namespace

TEST_CASE("checksums are those that others compute") {
  CHECK(crc32c("123456789") == 0xe3069283);
  CHECK(crc32c("") == 0);
  HighwayHash::Key key;
  for (size_t i = 0; i < key.size(); ++i) key[i] = static_cast<uint8_t>(i);
  // The first values of the algorithm's own test, for texts of 0, 1 and 2 bytes.
  CHECK(HighwayHash(key).finish() == 0x907a56de22c26e53);
  HighwayHash one(key), two(key);
  one.add(std::string_view("\0", 1));
  CHECK(one.finish() == 0x7eab43aac7cddd78);
  two.add(std::string_view("\0", 1));
  two.add("\1");
  CHECK(two.finish() == 0xb8d0569ab0b53d62);
}

TEST_CASE("what was compressed comes back, and not if a byte of it is another one") {
  const std::string same(3 << 20, 'a');
  for (const std::string& text : {std::string("x"), words(300'000), same}) {
    const std::string bytes = compressed(text);
    const auto back = decompressed(bytes);
    REQUIRE(back.ok());
    CHECK(back.value() == text);
    for (size_t cut : {bytes.size() - 1, bytes.size() / 2, size_t{11}})
      CHECK_FALSE(decompressed(std::string_view(bytes).substr(0, cut)).ok());
    if (text == same) continue;  // a copy from elsewhere is as good there
    for (size_t at = 0; at < bytes.size(); at += bytes.size() / 40 + 1) {
      std::string changed = bytes;
      changed[at] = static_cast<char>(changed[at] ^ 0x10);
      const auto read = decompressed(changed);
      CHECK_FALSE((read.ok() && read.value() == text));
    }
  }
}

TEST_CASE("blocks of S2 have copies that repeat the last offset") {
  CHECK(decoded(std::string("\x05\x10"
                            "hello",
                            7)) == "hello");
  // "abcd", then 4 bytes from 4 before, then the same offset again for 8: a length in a byte of its own.
  CHECK(decoded(std::string("\x10\x0c"
                            "abcd\x01\x04\x15\x00\x00",
                            11)) == "abcdabcdabcdabcd");
  CHECK(decoded(std::string("\x06\x00z\x05\x01", 5)) == "zzzzzz");  // overlaps itself
  CHECK(decoded(std::string("\x05\x10"
                            "hell",
                            6)) == "fault");                  // a literal without its end
  CHECK(decoded(std::string("\x05\x01\x04", 3)) == "fault");  // in front of the first byte
  CHECK(decoded(std::string("\x04\x01\x00", 3)) == "fault");  // repeats nothing
  CHECK(decoded(std::string("\xff\xff\xff\xff\xff\x01", 6)) == "fault");
  CHECK(decoded(std::string("\x00\xfc\xff\xff\xff\xff", 6)) == "fault");  // a literal of 2^32 bytes
  CHECK(decoded("") == "fault");
}

TEST_CASE("entries keep their numbers and bytes") {
  TextSink sink;
  EntryWriter writer(sink);
  REQUIRE(writer.write("a.b", -5, ~uint64_t{0}, "head", "body").ok());
  REQUIRE(writer.write("skipped", 1, 2, {}, std::string(100'000, 'x')).ok());
  REQUIRE(writer.end().ok());
  TextSource source(sink.text);
  EntryReader reader(source);
  auto head = reader.next();
  REQUIRE((head.ok() && head.value()));
  CHECK(head.value()->name == "a.b");
  CHECK(head.value()->time_ns == -5);
  CHECK(head.value()->seq == ~uint64_t{0});
  std::string body;
  CHECK_FALSE(reader.read_body(body, 7).ok());
  REQUIRE(reader.read_body(body, 8).ok());
  CHECK(body == "headbody");
  REQUIRE(reader.next().ok());
  head = reader.next();
  REQUIRE((head.ok() && head.value()));
  CHECK(head.value()->name.empty());
  head = reader.next();
  CHECK((head.ok() && !head.value()));
}

TEST_CASE("an entry that claims more than there is ends with a fault") {
  std::string text(kArchiveMagic);
  text += std::string("\x01\x00\x01\x00\xff\xff\xff\x07x", 9);
  TextSource source(text);
  EntryReader reader(source);
  REQUIRE(reader.next().ok());
  std::string body;
  CHECK_FALSE(reader.read_body(body, 64u << 20).ok());
}

TEST_CASE("the state of a consumer in a file") {
  // Version 2: floor (2, 10), delivered (5, 20); two pending from the floor on, one delivered again.
  const std::string bytes(
      "\x16\x02\x02\x0a\x05\x14\x02\x90\x03\x01\x01\x00\x05\x02\x04\x01\x01\x03", 18);
  const auto file = read_consumer_file(bytes);
  REQUIRE(file.ok());
  CHECK(file.value().delivered.stream == 20);
  REQUIRE(file.value().pending.size() == 2);
  CHECK(file.value().pending[0].place.stream == 11);
  CHECK(file.value().pending[1].place.consumer == 4);
  CHECK(file.value().pending[1].at_ns == 198'000'000'000);
  REQUIRE(file.value().redelivered.size() == 1);
  CHECK(file.value().redelivered[0].stream == 11);
  CHECK(file.value().redelivered[0].consumer == 3);
  for (size_t cut = 0; cut < bytes.size(); ++cut)
    CHECK_FALSE(read_consumer_file(std::string_view(bytes).substr(0, cut)).ok());
}

}  // namespace archive_test

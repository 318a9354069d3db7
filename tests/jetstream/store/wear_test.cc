// Proves that no damaged block takes a definition, that outdated copies bring nothing back and do not pile up, and that an
// erased message is in no file, whatever tidy() has done or is doing with its segment.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "jetstream/store/repair/check.h"
#include "tests/jetstream/store/store_fixture.h"

namespace pipit::js::store::wear_test {
namespace {

struct Defined : StoreFixture {
  const std::string config = std::string(600, 'c');

  void define(std::string_view subject, std::string_view payload,
              NewMessage::Copy copy = NewMessage::Copy::keep) {
    REQUIRE(store->append(id, {.subject = subject, .payload = payload, .copy = copy}).ok());
    settle();
  }
  std::map<std::string, std::string> kill() {
    store.reset();
    vfs.kill();
    std::map<std::string, std::string> files;
    for (const std::string& name : vfs.names()) files[name] = vfs.bytes(name);
    return files;
  }
};

TEST_CASE_FIXTURE(Defined, "no damaged block takes a definition, or brings back a deleted stream") {
  make({}, "deleted");
  REQUIRE(store->delete_stream(id).ok());
  make({});
  for (int i = 0; i < 8; ++i) REQUIRE(append("s", std::string(1000, 'x')).ok());
  REQUIRE(store->update_stream(id, {.config = config}).ok());
  define("consumer", "its definition");
  SUBCASE("after a kill") {}
  SUBCASE("in a sealed segment") { REQUIRE(store->close().ok()); }
  const auto files = kill();
  for (const auto& file : files) {
    for (size_t at = 0; at < file.second.find_last_not_of('\0') + 1; at += kPage) {
      INFO(file.first, " at ", at);
      store.reset();
      put_back(vfs, files);
      const size_t size = std::min<size_t>(kPage, file.second.size() - at);
      vfs.bytes(file.first).replace(at, size, size, '\xff');
      open();
      REQUIRE(store->streams().size() == 1);
      CHECK(store->streams().front().second == "S");
      CHECK(store->settings(id).value().config == config);
      if (store->read(id, 9).is_found()) continue;
      const std::vector<MessageCopy> copies = store->copies(id).value();
      REQUIRE(copies.size() == 1);
      CHECK(copies.front().is_needed);
      CHECK(copies.front().message.payload == "its definition");
    }
  }
}

TEST_CASE_FIXTURE(Defined, "a flipped bit in a definition without a copy is mended") {
  make({.config = config});
  REQUIRE(append("s").ok());
  settle();
  kill();
  REQUIRE(vfs.remove(DefinitionCopies::kName).ok());
  std::string& bytes = vfs.bytes(SegmentFiles::data_name(1));
  bytes[bytes.find(config) + 300] ^= 8;
  open();
  CHECK(store->settings(id).value().config == config);
  CHECK(messages() == 1);
}

TEST_CASE_FIXTURE(Defined, "a repair finds a definition that the checkpoint has lost") {
  make({.config = config});
  REQUIRE(append("s").ok());
  settle();
  kill();
  REQUIRE(vfs.remove(DefinitionCopies::kName).ok());
  const std::string name = SegmentFiles::data_name(1);
  const size_t at = vfs.bytes(name).find(config);
  vfs.bytes(name).replace(at, 2, "XY");
  open();
  REQUIRE(store->close().ok());
  kill();
  CHECK_FALSE(check(vfs, true).value().sound());
  vfs.bytes(name)[at] = 'c';
  vfs.bytes(name)[at + 1] = 'b';  // one bit is left, which earlier releases could not mend
  CHECK(check(vfs, true).value().sound());
  open();
  CHECK(store->streams().front().second == "S");
  CHECK(store->settings(id).value().config == config);
}

TEST_CASE_FIXTURE(Defined, "copies do not pile up, and that of a deleted message is not needed") {
  make({});
  define("stays", "first");
  define("stays", "second");
  for (int i = 0; i < 300; ++i) {
    define(std::to_string(i), config);
    define(std::to_string(i), "end", NewMessage::Copy::drop);
    if (i % 10 == 0) store->tidy();
  }
  CHECK(vfs.bytes(DefinitionCopies::kName).size() < 100'000);
  REQUIRE(store->remove(id, {2, 2}, false).ok());
  settle();
  kill();
  open();
  const std::vector<MessageCopy> copies = store->copies(id).value();
  REQUIRE(copies.size() == 1);
  CHECK(copies.front().message.payload == "second");
  CHECK_FALSE(copies.front().is_needed);
}

// A sealed segment in which two streams interleave, so tidy() copies it.
struct Interleaved : StoreFixture {
  static constexpr std::string_view kSecret = "a text to be erased";
  static constexpr uint64_t kSecretSeq = 90;
  StreamId other = 0;

  Interleaved() {
    make({}, "other");
    other = id;
    make({});
    for (uint64_t seq = 1; seq <= 100; ++seq) {
      REQUIRE(append("s", seq == kSecretSeq ? kSecret : "payload").ok());
      REQUIRE(store->append(other, {"o", {}, std::string(300, 'x')}).ok());
    }
    roll();
  }
  void roll() {
    REQUIRE(store->close().ok());
    open();
  }
  void tidy() {
    while (store->tidy()) settle();
  }
  size_t holders() {
    size_t count = 0;
    for (const std::string& name : vfs.names())
      count += vfs.bytes(name).find(kSecret) != std::string::npos;
    return count;
  }
  void erase() {
    REQUIRE(store->remove(id, {kSecretSeq, kSecretSeq}, true).ok());
    settle();
    CHECK_FALSE(store->erase_fault().has_value());
    CHECK(holders() == 0);
  }
  void check_the_rest() {
    for (int life = 0; life < 2; ++life) {
      tidy();
      CHECK(holders() == 0);
      CHECK(listener.lost_.empty());
      for (uint64_t seq = 1; seq <= 100; ++seq)
        CHECK(store->read(id, seq).is_found() == (seq != kSecretSeq));
      store.reset();
      vfs.power_cut();
      open();
    }
  }
};

TEST_CASE_FIXTURE(Interleaved, "an erasure reaches the files that a rewrite has left") {
  tidy();
  SUBCASE("the source") {}
  SUBCASE("the spare, or a segment that was written over it") {
    const std::string source = vfs.bytes(SegmentFiles::data_name(1));
    roll();
    // Of several released segments only the last becomes the spare.
    REQUIRE(vfs.open("spare", Vfs::Mode::create).ok());
    vfs.bytes("spare") = source;
    SUBCASE("the spare") {}
    SUBCASE("the active segment") {
      store.reset();
      vfs.kill();
      open();
    }
  }
  REQUIRE(holders() == 2);
  erase();
  check_the_rest();
}

TEST_CASE_FIXTURE(Interleaved, "an erasure reaches a released segment with damage") {
  std::string& bytes = vfs.bytes(SegmentFiles::data_name(1));
  bytes[bytes.find("xxx")] = 'y';
  tidy();
  roll();
  REQUIRE(listener.lost_.size() == 1);
  listener.lost_.clear();
  REQUIRE(holders() == 2);
  erase();
  CHECK(vfs.bytes(SegmentFiles::data_name(1) + ".damaged").find("yxx") != std::string::npos);
  check_the_rest();
}

TEST_CASE_FIXTURE(Interleaved, "a rewrite does not copy a message whose erasure is pending") {
  REQUIRE(store->remove(id, {kSecretSeq, kSecretSeq}, true).ok());
  while (store->tidy()) {
  }
  settle();
  CHECK(holders() == 0);
  check_the_rest();
}

TEST_CASE_FIXTURE(Interleaved, "an erasure takes back the copy that is being written") {
  bool is_erased = false;
  vfs.before_change = [&] {
    size_t whole = 0;  // a copy gets its header last, and is synced then
    for (const std::string& name : vfs.names())
      whole +=
          vfs.bytes(name).starts_with("PSEG") && vfs.bytes(name).find(kSecret) != std::string::npos;
    if (whole == 2 && !std::exchange(is_erased, true)) erase();
  };
  tidy();
  vfs.before_change = {};
  CHECK(is_erased);
  check_the_rest();
}

TEST_CASE_FIXTURE(Interleaved,
                  "a power cut does not bring an erased message back in a dropped copy") {
  // The first erasure syncs the folder in any case.
  REQUIRE(store->remove(other, {1, 1}, true).ok());
  settle();
  bool is_requested = false;
  // The erasure arrives during the copy, and is written after the copy was dropped.
  vfs.before_change = [&] {
    if (holders() == 2 && !std::exchange(is_requested, true))
      REQUIRE(store->remove(id, {kSecretSeq, kSecretSeq}, true).ok());
  };
  while (!is_requested && store->tidy()) {
  }
  vfs.before_change = {};
  REQUIRE(is_requested);
  settle();
  CHECK_FALSE(store->erase_fault().has_value());
  for (uint64_t seed = 0; seed < 20; ++seed) {
    SimVfs after(vfs, seed);
    after.power_cut();
    for (const std::string& name : after.names())
      CHECK_MESSAGE(after.bytes(name).find(kSecret) == std::string::npos, name);
  }
  check_the_rest();
}

TEST_CASE_FIXTURE(Interleaved, "an erasure that the disk fails is reported, and completed later") {
  tidy();
  REQUIRE(store->remove(id, {kSecretSeq, kSecretSeq}, true).ok());
  bool has_failed = false;
  vfs.before_change = [&] {
    if (holders() == 1 && !std::exchange(has_failed, true))
      vfs.strike(vfs.calls() + 1, SimVfs::Fault::io);
  };
  settle();
  vfs.before_change = {};
  CHECK(store->erase_fault().has_value());
  store->check_place();
  CHECK_FALSE(store->erase_fault().has_value());
  check_the_rest();
}

TEST_CASE("the wipe before an erasure repeats a deletion that has failed") {
  SimVfs vfs(1);
  DiskReserve reserve(vfs, {});
  REQUIRE(vfs.open("copy", Vfs::Mode::create).ok());
  REQUIRE(vfs.sync_names().ok());
  vfs.strike(vfs.calls() + 1, SimVfs::Fault::io);
  reserve.discard("copy");
  REQUIRE(vfs.names().size() == 1);
  REQUIRE(reserve.wipe().ok());
  vfs.power_cut();
  CHECK(vfs.names().empty());
}

}  // namespace
}  // namespace pipit::js::store::wear_test

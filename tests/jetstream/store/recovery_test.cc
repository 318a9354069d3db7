// Proves what a start does by itself: it carries out what was begun, tells nobody who is not ready
// yet, and knows an end that damage took from one that a kill or a power cut has left.
#include "jetstream/store/repair/check.h"
#include "tests/jetstream/store/store_fixture.h"

namespace pipit::js::store::recovery_test {
namespace {

TEST_CASE_FIXTURE(StoreFixture, "who listens hears nothing before the store is open") {
  options.batch_bytes = 1;  // one record each
  open();
  make({});
  for (int i = 0; i < 20; ++i) REQUIRE(append("s").ok());
  settle();
  REQUIRE(store->update_stream(id, {.max_msgs = 5}).ok());
  REQUIRE(store->turn());  // the new limits, and not what they delete
  store.reset();
  vfs.kill();
  listener = {};
  open();
  CHECK(messages() == 5);
  CHECK(listener.written_ == 0);
  CHECK(store->state(id).value().ticket == 0);  // else somebody might wait for it to be told
  const Ticket ticket = append("s").value().through;
  settle();
  CHECK(listener.written_ == ticket);
  CHECK(listener.durable_ == ticket);
}

// Ten messages, each acknowledged in a batch of its own; then the process was killed.
struct Killed : StoreFixture {
  std::string segment;  // the name of the file in which they are
  std::vector<size_t> batches;
  size_t end = 0;

  Killed() {
    make({});
    for (int i = 0; i < 10; ++i) {
      REQUIRE(append("s", "payload").ok());
      settle();
    }
    store.reset();
    vfs.kill();
    for (const std::string& name : vfs.names())
      if (name.ends_with(".seg")) segment = std::max(segment, name);
    const std::string& bytes = vfs.bytes(segment);
    batches = places_in(bytes).batches;
    end = bytes.find_last_not_of('\0') + 1;
  }
  bool is_sound() { return check(vfs, false).value().sound(); }
  // What the next start says of the end, which begins at that batch, counted from the last one.
  void expect_lost(size_t from_end) {
    CHECK_FALSE(is_sound());
    open();
    settle();
    CHECK(store->recovery().damaged_tail);
    CHECK(messages() == 10 - from_end);
    CHECK(store->lost(id).value() == std::vector<SequenceRange>{{11 - from_end, 10}});
    CHECK(listener.lost_ == store->lost(id).value());
    CHECK(append("s").value().seq > 10);
  }
};

TEST_CASE("acknowledged batches of which nothing is left are told, and no sequence comes twice") {
  for (const size_t gone : {1, 3})
    for (const char with : {'\0', '\xff'}) {
      Killed killed;
      const size_t from = killed.batches[killed.batches.size() - gone];
      killed.vfs.bytes(killed.segment).replace(from, killed.end - from, killed.end - from, with);
      killed.expect_lost(gone);
    }
  Killed killed;  // the headers of the last batch and of its record
  killed.vfs.bytes(killed.segment).replace(killed.batches.back(), 64, 64, '\0');
  killed.expect_lost(1);
}

TEST_CASE_FIXTURE(Killed, "a message behind the deletion of its stream does not stop a start") {
  std::string& bytes = vfs.bytes(segment);
  SegmentHeader header;
  REQUIRE(read_segment_header(bytes_of(bytes), header) == SegmentVerdict::good);
  const size_t at = batches.back();
  const auto last = read_batch_header(bytes_of(bytes).subspan(at), header.format, at);
  REQUIRE(last.has_value());
  Record record;
  record.stream = id;
  record.batch = last->number;
  record.seq = record.prev_seq = 9;
  record.kind = RecordKind::stream_drop;
  std::string batch(kBatchHeader, '\0');
  write_record(batch, record, header.format, at + batch.size());
  record.kind = RecordKind::message;
  record.seq = 10;
  record.subject = "s";
  write_record(batch, record, header.format, at + batch.size());
  write_batch_header(batch.data(),
                     {last->number, 2, static_cast<uint32_t>(batch.size()), id, 10, 0},
                     header.format, at);
  bytes.replace(at, batch.size(), batch);
  open();
  CHECK(store->streams().empty());
}

TEST_CASE("a segment that was cut short is told, wherever that is") {
  for (const size_t into : {0, 20, 50}) {
    Killed killed;
    killed.vfs.bytes(killed.segment).resize(killed.batches.back() + into);
    killed.expect_lost(1);
  }
  Killed killed;
  CHECK(killed.is_sound());
  std::string& bytes = killed.vfs.bytes(killed.segment);
  bytes.resize(bytes.size() - 8);  // behind the last message
  CHECK_FALSE(killed.is_sound());
  bytes.clear();
  CHECK_FALSE(killed.is_sound());
  killed.open();
  CHECK(killed.store->recovery().damaged_tail);
}

TEST_CASE("what a kill or a power cut leaves of messages that were acknowledged is whole") {
  Killed killed;
  killed.open();
  CHECK_FALSE(killed.store->recovery().damaged_tail);
  for (int i = 0; i < 10; ++i) {
    REQUIRE(killed.append("s", "payload").ok());
    killed.settle();
  }
  killed.store.reset();
  // The mark is never synced: of all that was written to it the power leaves anything.
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SimVfs vfs(killed.vfs, seed);
    vfs.power_cut();
    const CheckReport report = check(vfs, false).value();
    for (const Finding& finding : report.findings)
      CHECK_MESSAGE(finding.kind != Finding::Kind::loss, finding.text);
    auto opened = FileStore::open(vfs, killed.clock, killed.listener, killed.options);
    REQUIRE(opened.ok());
    CHECK_FALSE(opened.value()->recovery().damaged_tail);
    CHECK(opened.value()->state(killed.id).value().last_seq == 20);
    CHECK(opened.value()->state(killed.id).value().messages == 20);
  }
}

}  // namespace
}  // namespace pipit::js::store::recovery_test

// Proves that what docs/STORE_FORMAT.md draws is what the code writes, byte by byte; that a record
// is read back as it was written, at its own place only; and that no cut and no flipped bit makes a
// reader crash, see what was not written, or miss more than the record it struck.
#include "jetstream/store/records/record.h"

#include <fstream>
#include <map>
#include <random>
#include <sstream>
#include <tuple>
#include <vector>

#include <doctest/doctest.h>

#include "jetstream/store/records/segment_scan.h"
#include "tests/sim/format1.h"
#include "tests/sim/sim_vfs.h"

namespace pipit::js::store::record_test {
namespace {

constexpr SegmentFormat kFormat{0x0123456789abcdef, 1'699'999'999'000'000'000};

Bytes bytes_of(std::string_view text) { return std::as_bytes(std::span(text)); }

// A segment with batches of messages "m.<seq>", `counts` to a batch.
std::string segment_of(const std::vector<uint32_t>& counts,
                       std::vector<uint64_t>* offsets = nullptr) {
  std::string out;
  write_segment_header(out, {1, kFormat, 4096});
  uint64_t seq = 0;
  uint32_t number = 0;
  for (const uint32_t count : counts) {
    const size_t start = out.size();
    out.resize(start + kBatchHeader);
    for (uint32_t i = 0; i < count; ++i) {
      if (offsets) offsets->push_back(out.size());
      ++seq;
      const std::string subject = "m." + std::to_string(seq), payload(seq % 40, 'p');
      Record record;
      record.stream = 7;
      record.batch = number + 1;
      record.seq = seq;
      record.prev_seq = seq - 1;
      record.subject = subject;
      record.payload = payload;
      write_record(out, record, kFormat, out.size());
    }
    write_batch_header(out.data() + start,
                       {++number, count, static_cast<uint32_t>(out.size() - start), 7, seq},
                       kFormat, start);
  }
  return out;
}

struct Seen {
  std::map<uint64_t, bool> records;  // by sequence: is the body good
  uint32_t damages = 0;
  bool whole_tail = false;
};

Seen scan(std::string_view bytes, bool verify = true) {
  Seen seen;
  // The window is small, so headers and records lie across its edges.
  sim::SimVfs vfs(1);
  auto file = vfs.open("segment", Vfs::Mode::create);
  vfs.bytes("segment") = bytes;
  FileWindow window(file.value(), bytes.size(), bytes.size() % 3 * 100);
  SegmentScan scan(window, kFormat, verify);
  for (;;) {
    const SegmentScan::Found found = scan.next();
    if (found == SegmentScan::Found::end) break;
    if (found == SegmentScan::Found::damage) {
      ++seen.damages;
      CHECK(scan.damage_end() > scan.offset());
    }
    if (found != SegmentScan::Found::record) continue;
    const Record& record = scan.parsed().record;
    seen.records[record.seq] = scan.parsed().body_good;
    if (scan.parsed().body_good && verify) {
      CHECK(record.subject == "m." + std::to_string(record.seq));
      CHECK(record.payload == std::string(record.seq % 40, 'p'));
    }
  }
  seen.whole_tail = scan.whole_tail();
  return seen;
}

TEST_CASE("the worked example of the format document is what is written") {
  // The document lists offsets and bytes in lines "  0040  50 42 ...".
  const char* document = std::getenv("PIPIT_FORMAT_DOCUMENT");
  REQUIRE_MESSAGE(document != nullptr, "meson test says where docs/STORE_FORMAT.md is");
  std::ifstream file(document);
  std::string drawn, line;
  while (std::getline(file, line)) {
    if (line.size() < 10 || line.substr(0, 4) != "    " || line.substr(8, 2) != "  ") continue;
    if (line.find_first_not_of("0123456789abcdef", 4) != 8) continue;
    CHECK_MESSAGE(std::stoul(line.substr(4, 4), nullptr, 16) == drawn.size(), line);
    std::istringstream bytes(line.substr(10, 16 * 3));
    for (std::string byte; bytes >> byte;) drawn += static_cast<char>(std::stoi(byte, nullptr, 16));
  }
  std::string written;
  write_segment_header(written, {1, kFormat, 65536});
  written.resize(kSegmentHeader + kBatchHeader);
  Record record;
  record.stream = 3;
  record.batch = 1;
  record.seq = 42;
  record.prev_seq = 41;
  record.evicts = 40;
  record.ts_ns = 1'700'000'000'000'000'000;
  record.expires_ns = 1'700'000'060'000'000'000;
  record.subject = "orders.new";
  record.headers = "NATS/1.0\r\nNats-Msg-Id: 7\r\n\r\n";
  record.set_id("7");
  record.payload = "hello";
  write_record(written, record, kFormat, written.size());
  write_batch_header(written.data() + kSegmentHeader,
                     {1, 1, static_cast<uint32_t>(written.size() - kSegmentHeader), 3, 42}, kFormat,
                     kSegmentHeader);
  std::string hex;
  for (size_t i = 0; i < written.size(); ++i) {
    char text[40];
    if (i % 16 == 0) std::snprintf(text, sizeof text, "\n    %04zx  ", i), hex += text;
    std::snprintf(text, sizeof text, "%02x ", static_cast<uint8_t>(written[i])), hex += text;
  }
  CHECK_MESSAGE(drawn == written, "written is:" << hex);
}

TEST_CASE("a record is read back at its own place, and nowhere else") {
  const std::string bytes = segment_of({1, 2});
  const auto record = Bytes(bytes_of(bytes)).subspan(kSegmentHeader + kBatchHeader);
  const uint64_t offset = kSegmentHeader + kBatchHeader;
  REQUIRE(read_record(record, kFormat, offset));
  CHECK(read_record(record, kFormat, offset)->record.subject == "m.1");
  CHECK_FALSE(read_record(record, {kFormat.key + 126, kFormat.base_ns}, offset));
  CHECK_FALSE(read_record(record, kFormat, offset + 8));
  CHECK_FALSE(
      read_batch_header(bytes_of(bytes).subspan(kSegmentHeader), kFormat, kSegmentHeader + 8));
}

TEST_CASE("every field is read back in both formats, whatever its value") {
  std::mt19937_64 random(1);
  const auto number = [&] { return random() % 4 == 0 ? ~uint64_t{0} : random() >> random() % 64; };
  const auto maybe = [&] { return random() % 2 == 0 ? number() : 0; };
  const std::string text(3 * kShortBody, 't');
  for (int i = 0; i < 5000; ++i) {
    Record record;
    record.kind = static_cast<RecordKind>(1 + random() % 5);
    record.erases = random() % 2 == 0;
    record.stream = static_cast<uint32_t>(number());
    record.batch = static_cast<uint32_t>(number());
    record.seq = number();
    record.prev_seq = random() % 2 == 0 ? record.seq - 1 : number();
    record.evicts = maybe();
    record.ts_ns = static_cast<int64_t>(number());
    record.expires_ns = static_cast<int64_t>(maybe());
    record.group_last = maybe();
    record.group_first = record.group_last == 0 ? 0 : number();
    record.subject = std::string_view(text).substr(0, random() % 200);
    record.payload = std::string_view(text).substr(0, random() % text.size());
    if (random() % 2 == 0) record.headers = "NATS/1.0\r\nNats-Msg-Id: in\r\n\r\n";
    if (random() % 2 == 0) record.set_id(random() % 2 == 0 ? "in" : "elsewhere");
    if (random() % 4 == 0) {
      record.packed_headers = static_cast<uint32_t>(record.headers.size());
      record.packed_total = kMaxRecord;
      record.packed = record.payload;
      record.headers = record.payload = {};
    }
    const auto fields = [](const Record& of) {
      return std::tie(of.kind, of.erases, of.stream, of.batch, of.seq, of.prev_seq, of.evicts,
                      of.ts_ns, of.expires_ns, of.id, of.group_first, of.group_last, of.subject,
                      of.headers, of.payload, of.packed, of.packed_headers, of.packed_total);
    };
    for (const SegmentFormat& format : {kFormat, SegmentFormat{kFormat.key, 0, 1}}) {
      std::string bytes;
      if (format.version == 1)
        sim::write_format1_record(bytes, {record, 0, static_cast<uint32_t>(record.counted()), true},
                                  format.key, 72);
      else
        write_record(bytes, record, format, 72);
      const auto parsed = read_record(bytes_of(bytes), format, 72);
      REQUIRE((parsed && parsed->body_good && fields(parsed->record) == fields(record)));
      REQUIRE((parsed->end == bytes.size() && parsed->counted == record.counted()));
      REQUIRE((bytes.size() >= kSmallestRecord && bytes.size() <= record.most_size()));
    }
  }
}

TEST_CASE("a destroyed block costs only the records that it touches") {
  std::vector<uint64_t> offsets;
  const std::string good = segment_of({100, 100}, &offsets);
  const size_t second_batch = offsets[100] - kBatchHeader;
  for (size_t from = kSegmentHeader; from + 512 < good.size(); from += 97) {
    std::string bytes = good;
    const Seen seen = scan(bytes.replace(from, 512, 512, from % 2 == 0 ? '\0' : good[offsets[0]]));
    for (size_t i = 0; i < offsets.size(); ++i) {
      const size_t end = i == 99 ? second_batch : i == 199 ? good.size() : offsets[i + 1];
      if (end <= from || offsets[i] >= from + 512) REQUIRE(seen.records.at(i + 1));
    }
    CHECK((seen.damages == 1 || !seen.whole_tail));
  }
}

TEST_CASE("a scan finds every record of every batch, and a whole tail") {
  const Seen seen = scan(segment_of({1, 3, 2}) + std::string(500, '\0'));
  CHECK(seen.records.size() == 6);
  CHECK(seen.damages == 0);
  CHECK(seen.whole_tail);
}

TEST_CASE("a cut at any byte keeps what is in front of it, and is noticed but between batches") {
  const std::string bytes = segment_of({2, 1, 3});
  std::vector<uint64_t> offsets;
  segment_of({2, 1, 3}, &offsets);
  for (size_t cut = kSegmentHeader; cut < bytes.size(); ++cut) {
    const Seen seen = scan(bytes.substr(0, cut));
    size_t whole = 0;
    for (size_t i = 0; i < offsets.size(); ++i)
      whole += (i + 1 < offsets.size() ? offsets[i + 1] : bytes.size()) <= cut;
    size_t good = 0;
    for (const auto& [seq, body] : seen.records) good += body;
    CHECK(good >= std::min<size_t>(whole, offsets.size()) - (whole > 0 ? 1 : 0));
    for (const auto& [seq, body] : seen.records) CHECK(seq <= whole + 1);
    // Inside a batch's records the header in front tells that something is missing.
    const bool behind_header = cut >= kSegmentHeader + kBatchHeader;
    const Seen first = scan(bytes.substr(0, cut));
    if (behind_header && cut < offsets[1]) CHECK_FALSE(first.whole_tail);
  }
}

TEST_CASE("every single flipped bit costs at most the one record it struck") {
  const std::string good = segment_of({2, 1, 3, 1});
  uint32_t noticed = 0;
  for (size_t bit = kSegmentHeader * 8; bit < good.size() * 8; ++bit) {
    std::string bytes = good;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << bit % 8));
    const Seen seen = scan(bytes);
    size_t lost = 7 - seen.records.size();
    for (const auto& [seq, body] : seen.records) lost += !body;
    CHECK(lost <= 1);
    if (lost == 1) {
      // Known by its sequence, by a gap, or by a tail that is not whole.
      const bool told = seen.damages > 0 || seen.records.size() == 7 || !seen.whole_tail;
      CHECK(told);
      ++noticed;
    }
  }
  CHECK(noticed > 1000);
}

TEST_CASE("without checksums flipped bits go unnoticed, so the flips above prove something") {
  const std::string good = segment_of({2, 1});
  uint32_t wrong = 0;
  for (size_t bit = kSegmentHeader * 8; bit < good.size() * 8; ++bit) {
    std::string bytes = good;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << bit % 8));
    FileWindow window(bytes_of(bytes));
    SegmentScan scan(window, kFormat, false);
    while (scan.next() != SegmentScan::Found::end)
      wrong += scan.parsed().body_good &&
               scan.parsed().record.subject != "m." + std::to_string(scan.parsed().record.seq);
  }
  CHECK(wrong > 0);
}

TEST_CASE("leftovers of a batch that failed are not taken for records behind its successor") {
  std::string failed = segment_of({1, 4});  // its second batch failed, and its place was taken
  const std::string ahead = segment_of({1});
  std::string again = ahead;
  const size_t start = again.size();
  again.resize(start + kBatchHeader);
  Record record;
  record.stream = 7;
  record.batch = 3;
  record.seq = 2;
  record.prev_seq = 1;
  record.subject = "m.2";
  const std::string payload(2, 'p');
  record.payload = payload;
  write_record(again, record, kFormat, again.size());
  write_batch_header(again.data() + start,
                     {3, 1, static_cast<uint32_t>(again.size() - start), 7, 2}, kFormat, start);
  failed.replace(0, again.size(), again);
  const Seen seen = scan(failed);
  CHECK(seen.records.size() == 2);
  CHECK(seen.whole_tail);
}

TEST_CASE("a segment of a later version says so") {
  std::string bytes;
  write_segment_header(bytes, {1, kFormat, 4096});
  SegmentHeader header;
  CHECK(read_segment_header(bytes_of(bytes), header) == SegmentVerdict::good);
  CHECK(header.capacity == 4096);
  bytes[4] = kBlockFormatVersion + 1;
  CHECK(read_segment_header(bytes_of(bytes), header) == SegmentVerdict::damaged);
  put(bytes.data() + 56, checksum(bytes_of(bytes).first(56)));
  CHECK(read_segment_header(bytes_of(bytes), header) == SegmentVerdict::newer);
}

}  // namespace
}  // namespace pipit::js::store::record_test

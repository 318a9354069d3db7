// Records, batches and segments as bytes. docs/STORE_FORMAT.md describes them, and record_test.cc compares its example
// with what is written here. Format 3 is format 2 with compressed blocks; format 1 is only read. Pure; any thread.
//
// Every checksum is XXH3 of 64 bits. Those of headers cover the segment's key and the offset, so a block that belongs
// elsewhere, or to a file's earlier life, is never taken for one that belongs here. A header's checksum also covers a
// short body, or the checksum of a long one. The key is random, so no payload can be made to look like a record.
//
// No record depends on another record or on its batch. So one read returns a message, and damage costs only the records
// that it touches.
#pragma once
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace pipit::js::store {

using Bytes = std::span<const std::byte>;
inline Bytes bytes_of(std::string_view text) { return std::as_bytes(std::span(text)); }

constexpr uint16_t kFormatVersion = 2;  // of segments and checkpoints
// Of segments with blocks (record_block.h), and of the checkpoints that list one.
constexpr uint16_t kBlockFormatVersion = 3;
constexpr uint32_t kSegmentHeader = 64;
constexpr uint32_t kBatchHeader = 40;
constexpr uint32_t kMaxRecord = 72u << 20;  // above any max_payload; larger lengths are damage
constexpr uint32_t kSmallestRecord = 16;
// The most that a record of either format takes besides its subject, headers and payload.
constexpr uint32_t kMostAroundRecord = 136;
// A body up to this size has no checksum of its own.
constexpr uint32_t kShortBody = 384;
// The checksum in a record's header covers at most this number of bytes.
constexpr uint32_t kMostChecked = kMostAroundRecord + kShortBody;

constexpr uint64_t aligned(uint64_t size) { return (size + 7) & ~uint64_t{7}; }

// A kernel copies page after page, and stops between two if the process is killed. Its pages may be
// larger: a multiple of this.
constexpr uint64_t kPage = 4096;
constexpr uint64_t next_page(uint64_t position) { return (position + kPage - 1) / kPage * kPage; }

// All that is needed to read a record of a segment.
struct SegmentFormat {
  uint64_t key = 0;
  int64_t base_ns = 0;  // records of format 2 store their time as the distance from this one
  uint16_t version = kFormatVersion;
  uint32_t slots_at = 0;  // in format 3, the end of the segment (block_erasure.h)
};

struct SegmentHeader {
  uint64_t id = 0;
  SegmentFormat format;
  uint64_t capacity = 0;
  uint64_t boot = 0;  // Vfs::boot() of who began it
  // Of the segment that the file held before, without `base_ns`. Version 0: there was none, or it is not known.
  SegmentFormat earlier{.version = 0};
};

enum class SegmentVerdict : uint8_t { good, damaged, newer };
void write_segment_header(std::string& out, const SegmentHeader& header);
SegmentVerdict read_segment_header(Bytes bytes, SegmentHeader& header);

enum class RecordKind : uint8_t {
  message = 1,      // a message of a stream
  remove = 2,       // payload: ranges of sequences that are deleted
  stream_put = 3,   // subject: the stream's name, payload: its settings
  stream_drop = 4,  // the stream and all of it is deleted
  skip = 5,         // the stream's last sequence becomes `seq`; there is no message
  block = 6,        // compressed messages after `prev_seq`, up to `seq`; only in format 3
};

// A message's id as it is kept: 128 bits of XXH3.
struct MessageId {
  uint64_t high = 0, low = 0;
  explicit operator bool() const { return (high | low) != 0; }
  friend bool operator==(const MessageId&, const MessageId&) = default;
};
MessageId hash_id(std::string_view id);

// Views into the bytes that were parsed, or into the caller's when writing.
struct Record {
  RecordKind kind = RecordKind::message;
  bool erases = false;  // of a remove: the bodies are overwritten, too
  uint32_t stream = 0;
  uint32_t batch = 0;  // the number of the batch it was written in
  uint64_t seq = 0;
  uint64_t prev_seq = 0;  // the stream's last sequence before it
  // The sequence that goes because this one came; 0: none. Of a remove: the message in whose favour
  // others are deleted, which it must not do without that one.
  uint64_t evicts = 0;
  int64_t ts_ns = 0;
  int64_t expires_ns = 0;  // 0: not by itself
  MessageId id;            // none: zero
  // Where the text that `id` is the hash of stands in `headers`, which saves storing the hash. Size 0: it is not there.
  uint32_t id_at = 0, id_size = 0;
  uint64_t group_first = 0, group_last = 0;  // all of these are there or none; 0: by itself
  std::string_view subject, headers, payload;
  // Instead of headers and payload, if it is compressed (packing.h).
  std::string_view packed;
  uint32_t packed_headers = 0, packed_total = 0;  // sizes of the headers, and of both, before

  // Requires: `headers` is set, and `text` is not empty.
  void set_id(std::string_view text);
  uint32_t headers_size() const {
    return packed_total != 0 ? packed_headers : static_cast<uint32_t>(headers.size());
  }
  size_t most_size() const {  // as stored
    return kMostAroundRecord + subject.size() + headers.size() + payload.size() + packed.size();
  }
  uint64_t counted() const {  // in its stream's size
    const uint64_t both = packed_total != 0 ? packed_total : headers.size() + payload.size();
    return 30 + subject.size() + both + (headers_size() > 0 ? 4 : 0);
  }
};

// What is left of a message of which only the header counts.
inline Record bare(const Record& record) {
  Record left = record;
  left.expires_ns = 0;
  left.id = {};
  left.subject = left.headers = left.payload = left.packed = {};
  left.id_at = left.id_size = left.packed_headers = left.packed_total = 0;
  return left;
}

struct BatchHeader {
  uint32_t number = 0;    // rises along a segment, also over batches that failed
  uint32_t count = 0;     // records
  uint32_t length = 0;    // bytes, with this header
  uint32_t stream = 0;    // of the last record
  uint64_t last_seq = 0;  // of the last record
  uint32_t synced = 0;    // number of the last batch of the segment that was on the disk by then
};

// Appends the record as it will stand at `offset` of a segment of format 2.
void write_record(std::string& out, const Record& record, const SegmentFormat& format,
                  uint64_t offset);
// kBatchHeader bytes at `out`.
void write_batch_header(char* out, const BatchHeader& header, const SegmentFormat& format,
                        uint64_t offset);

// `bytes` begins at the header and may end anywhere. Nothing: no such header stands there.
std::optional<BatchHeader> read_batch_header(Bytes bytes, const SegmentFormat& format,
                                             uint64_t offset);

// The first place in `bytes` where the header of a batch or a record may begin, by its first byte; the size of `bytes`
// if there is none.
size_t next_header(Bytes bytes, const SegmentFormat& format);

struct ParsedRecord {
  Record record;
  uint64_t end = 0;        // where the next one begins, relative to this one
  uint32_t counted = 0;    // what the message counts for in its stream's size
  bool body_good = false;  // subject, headers and payload are what was written
};
// Nothing: no record whose header checksum holds begins there. A long body that is bad or not all there, and one that was
// erased, leave `body_good` false; the record's boundary is known all the same. `verify` false takes every checksum for
// good: tests show by it that they would notice.
std::optional<ParsedRecord> read_record(Bytes bytes, const SegmentFormat& format, uint64_t offset,
                                        bool verify = true);

// The record whose header begins there, if one flipped bit is all that keeps its checksum from
// holding: without it nobody would know whose message is lost. A message counts as bad, since its
// readers will not find it; what else a record says holds, and refers to `mended`.
std::optional<ParsedRecord> read_record_but_for_a_bit(Bytes bytes, const SegmentFormat& format,
                                                      uint64_t offset, std::string& mended);

// The same for one flipped bit in the long body of the record that `bytes` is. The cost rises with the square of the size, so
// it gives nothing for more than 8 KiB.
std::optional<ParsedRecord> read_body_but_for_a_bit(Bytes bytes, const SegmentFormat& format,
                                                    uint64_t offset, std::string& mended);

// The writes that erase a message and keep its header valid, so a scan still finds the next record. The new checksum
// has to be on the disk before the body is overwritten.
struct Erasure {
  uint64_t checksum_at = 0;  // in the segment; 0: the checksum stays
  uint64_t checksum = 0;
  uint64_t body_at = 0;  // in the segment; zeros go there
  uint32_t body_size = 0;
};
// `bytes` has kMostChecked bytes, or ends with the segment. `counted` is what the index says of the message, and confirms
// the size of a damaged record. Nothing: the record's place is not certain, and a write could hit its neighbour.
std::optional<Erasure> erasure_of(Bytes bytes, const SegmentFormat& format, uint64_t offset,
                                  uint32_t counted);

// Little endian at any address.
template <class T>
void put(char* out, T value) {
  std::memcpy(out, &value, sizeof value);
}
template <class T>
T get(const void* in) {
  T value;
  std::memcpy(&value, in, sizeof value);
  return value;
}

uint64_t checksum(Bytes bytes, uint64_t seed = 0);

}  // namespace pipit::js::store

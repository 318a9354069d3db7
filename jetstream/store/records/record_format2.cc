// Writes and reads the records of formats 2 and 3. docs/STORE_FORMAT.md has the layout.
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/store/records/record.h"
#include "jetstream/store/records/record_formats.h"
#include "jetstream/store/varint.h"
#include "pipit/result.h"
#include "protocol/to_size.h"

namespace pipit::js::store {
namespace format2 {
namespace {

constexpr size_t kChecksumAt = 1, kFieldsAt = 9;
constexpr size_t kHashedIdBytes = 16;

// The flags of most messages fit into one byte.
constexpr uint64_t kHeaders = 1, kIdInHeaders = 2, kHashedId = 4, kEvicts = 8, kGap = 16;
constexpr uint64_t kExpires = 32, kGroup = 64, kPacked = 128, kErases = 256;
constexpr int kKindShift = 9;  // the kind less one

// Writes the bytes before the subject. They are not a member, so that the compiler can keep the size in a register.
class Front {
 public:
  using Storage = std::array<char, kMostAroundRecord>;
  explicit Front(Storage& bytes) : bytes_(bytes) {}

  void push_back(char byte) { bytes_[size_++] = byte; }
  void add(uint64_t value) {
    put(&bytes_[size_], value);
    size_ += sizeof value;
  }
  size_t size() const { return size_; }
  const char* data() const { return bytes_.data(); }

 private:
  Storage& bytes_;
  size_t size_ = 0;
};

uint64_t flags_of(const Record& record) {
  const bool is_packed = record.packed_total != 0;
  const uint64_t id = record.id_size > 0 && !is_packed ? kIdInHeaders : kHashedId;
  return (record.headers_size() > 0 ? kHeaders : 0) | (record.id ? id : 0) |
         (record.evicts != 0 ? kEvicts : 0) | (record.prev_seq != record.seq - 1 ? kGap : 0) |
         (record.expires_ns != 0 ? kExpires : 0) | (record.group_last != 0 ? kGroup : 0) |
         (is_packed ? kPacked : 0) | (record.erases ? kErases : 0) |
         (static_cast<uint64_t>(record.kind) - 1) << kKindShift;
}

// The position and layout of a record's body, from its header.
struct Body {
  uint64_t flags = 0;
  size_t at = 0, size = 0;  // in the record; the checksum of a long body stands just before it
  size_t id_bytes = 0, subject = 0, headers = 0;

  bool is_short() const { return size <= kShortBody; }
};

// Reads the fields, and checks no checksum. False: a field is cut off or out of range.
bool read_fields(Bytes bytes, const SegmentFormat& format, ParsedRecord& parsed, Body& body) {
  const std::string_view text(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  if (text.size() < kSmallestRecord || text[0] != first_byte(format.key)) return false;
  VarintReader in(text.substr(kFieldsAt));
  Record& record = parsed.record;
  const uint64_t flags = in.number(), size = in.number(), subject = in.number();
  const uint64_t stream = in.number(), batch = in.number();
  record.seq = in.number();
  record.ts_ns = moved(format.base_ns, in.signed_number());
  const auto field = [&](uint64_t flag) { return (flags & flag) != 0 ? in.number() : 0; };
  const uint64_t headers = field(kHeaders);
  const uint64_t id_at = field(kIdInHeaders), id_size = field(kIdInHeaders);
  if ((flags & kEvicts) != 0) record.evicts = record.seq - in.number();
  record.prev_seq = record.seq - ((flags & kGap) != 0 ? in.number() : 1);
  if ((flags & kExpires) != 0) record.expires_ns = moved(record.ts_ns, in.signed_number());
  if ((flags & kGroup) != 0) {
    record.group_first = record.seq - in.number();
    record.group_last = record.seq + in.number();
  }
  const uint64_t packed_total = field(kPacked);
  if (size > kShortBody) in.bytes(sizeof(uint64_t));

  const size_t id_bytes = (flags & kHashedId) != 0 ? kHashedIdBytes : 0;
  const uint64_t kind = (flags >> kKindShift) + 1;
  const RecordKind last_kind =
      format.version == kBlockFormatVersion ? RecordKind::block : RecordKind::skip;
  if (!in.ok() || kind > static_cast<uint64_t>(last_kind) || size > kMaxRecord ||
      subject > UINT16_MAX || id_bytes + subject > size || (stream | batch) > UINT32_MAX)
    return false;
  const uint64_t total = (flags & kPacked) != 0 ? packed_total : size - id_bytes - subject;
  if (total > kMaxRecord || headers > total || id_at > headers || id_size > headers - id_at)
    return false;
  record.kind = static_cast<RecordKind>(kind);
  record.erases = (flags & kErases) != 0;
  record.stream = static_cast<uint32_t>(stream);
  record.batch = static_cast<uint32_t>(batch);
  record.id_at = static_cast<uint32_t>(id_at);
  record.id_size = static_cast<uint32_t>(id_size);
  record.packed_total = static_cast<uint32_t>(packed_total);
  body = {flags,    text.size() - in.left(), to_size(size),
          id_bytes, to_size(subject),        to_size(headers)};
  parsed.end = body.at + body.size;
  parsed.counted = static_cast<uint32_t>(30 + subject + total + (headers > 0 ? 4 : 0));
  return body.at + id_bytes <= kMostAroundRecord;
}

// Sets the record's id and its views into the body. False: the flags do not match the fields.
bool read_body(const char* at, const Body& body, Record& record) {
  if (body.id_bytes > 0) record.id = {get<uint64_t>(at), get<uint64_t>(at + 8)};
  record.subject = {at + body.id_bytes, body.subject};
  const std::string_view rest(at + body.id_bytes + body.subject, at + body.size);
  if (record.packed_total != 0) {
    record.packed = rest;
    record.packed_headers = static_cast<uint32_t>(body.headers);
  } else {
    record.headers = {rest.data(), body.headers};
    record.payload = {rest.data() + body.headers, rest.size() - body.headers};
    if (record.id_size > 0) record.id = hash_id({rest.data() + record.id_at, record.id_size});
  }
  return flags_of(record) == body.flags;
}

// Returns the checksum of the record from its fields up to `end`.
uint64_t checksum_until(size_t end, Bytes bytes, const SegmentFormat& format, uint64_t offset) {
  return bound_checksum(bytes.first(end).subspan(kFieldsAt), format.key, offset);
}

uint64_t erased_checksum(Bytes bytes, const Body& body, const SegmentFormat& format,
                         uint64_t offset) {
  return ~checksum_until(body.at, bytes, format, offset);
}

// True if `stored` begins like `front` and ends like `back`, as a write that a crash has torn leaves it.
bool is_spliced(uint64_t stored, uint64_t front, uint64_t back) {
  return std::countr_zero(stored ^ front) / 8 + std::countl_zero(stored ^ back) / 8 >= 8;
}

enum class Found : uint8_t { nothing, header, all };

Found check(Bytes bytes, const Body& body, RecordKind kind, const SegmentFormat& format,
            uint64_t offset) {
  const auto stored = get<uint64_t>(&bytes[kChecksumAt]);
  const size_t end = body.at + body.size;
  if (!body.is_short()) {
    if (stored != checksum_until(body.at, bytes, format, offset)) return Found::nothing;
    const bool is_good = end <= bytes.size() && get<uint64_t>(&bytes[body.at - sizeof(uint64_t)]) ==
                                                    checksum(bytes.subspan(body.at, body.size));
    return is_good ? Found::all : Found::header;
  }
  if (end > bytes.size()) return Found::nothing;
  const uint64_t whole = checksum_until(end, bytes, format, offset);
  if (stored == whole) return Found::all;
  if (kind != RecordKind::message) return Found::nothing;
  const uint64_t erased = erased_checksum(bytes, body, format, offset);
  return is_spliced(stored, whole, erased) || is_spliced(stored, erased, whole) ? Found::header
                                                                                : Found::nothing;
}

}  // namespace

std::optional<ParsedRecord> read_record(Bytes bytes, const SegmentFormat& format, uint64_t offset,
                                        bool verify) {
  std::optional<ParsedRecord> parsed(std::in_place);
  Record& record = parsed->record;
  Body body;
  Found found = Found::nothing;
  if (read_fields(bytes, format, *parsed, body)) {
    found = parsed->end <= bytes.size() ? Found::all : Found::header;
    if (verify) found = check(bytes, body, record.kind, format, offset);
  }
  if (found == Found::nothing) {
    parsed.reset();
    return parsed;
  }
  parsed->body_good =
      found == Found::all &&
      read_body(reinterpret_cast<const char*>(bytes.data()) + body.at, body, record);
  if (!parsed->body_good) {
    record = bare(record);
    record.group_first = record.group_last = 0;
  }
  return parsed;
}

Erasure erasure_of(Bytes bytes, const SegmentFormat& format, uint64_t offset) {
  ParsedRecord parsed;
  Body body;
  [[maybe_unused]] const bool is_valid = read_fields(bytes, format, parsed, body);
  PIPIT_ASSERT(is_valid);
  Erasure erasure{.body_at = offset + body.at, .body_size = static_cast<uint32_t>(body.size)};
  if (body.is_short()) {
    erasure.checksum_at = offset + kChecksumAt;
    erasure.checksum = erased_checksum(bytes, body, format, offset);
  }
  return erasure;
}

}  // namespace format2

void write_record(std::string& out, const Record& record, const SegmentFormat& format,
                  uint64_t offset) {
  using namespace format2;
  PIPIT_ASSERT(format.version >= kFormatVersion);
  const uint64_t flags = flags_of(record);
  const size_t id_bytes = (flags & kHashedId) != 0 ? kHashedIdBytes : 0;
  const size_t size = id_bytes + record.most_size() - kMostAroundRecord;
  Front::Storage storage;
  Front front(storage);
  front.push_back(first_byte(format.key));
  front.add(0);  // the checksum
  put_varint(front, flags);
  put_varint(front, size);
  put_varint(front, record.subject.size());
  put_varint(front, record.stream);
  put_varint(front, record.batch);
  put_varint(front, record.seq);
  put_signed(front, distance(format.base_ns, record.ts_ns));
  const auto field = [&](uint64_t flag, uint64_t value) {
    if ((flags & flag) != 0) put_varint(front, value);
  };
  field(kHeaders, record.headers_size());
  field(kIdInHeaders, record.id_at);
  field(kIdInHeaders, record.id_size);
  field(kEvicts, record.seq - record.evicts);
  field(kGap, record.seq - record.prev_seq);
  if ((flags & kExpires) != 0) put_signed(front, distance(record.ts_ns, record.expires_ns));
  field(kGroup, record.seq - record.group_first);
  field(kGroup, record.group_last - record.seq);
  field(kPacked, record.packed_total);
  if (size > kShortBody) front.add(0);  // the checksum of the body
  const size_t body_at = front.size();
  if (id_bytes > 0) {
    front.add(record.id.high);
    front.add(record.id.low);
  }

  const size_t start = out.size();
  out.append(front.data(), front.size());
  for (const std::string_view part :
       {record.subject, record.headers, record.payload, record.packed})
    if (!part.empty()) out.append(part);
  char* const at = out.data() + start;
  const Bytes written = bytes_of({at, body_at + size});
  if (size > kShortBody) put(at + body_at - sizeof(uint64_t), checksum(written.subspan(body_at)));
  put(at + kChecksumAt,
      checksum_until(size > kShortBody ? body_at : written.size(), written, format, offset));
}

}  // namespace pipit::js::store

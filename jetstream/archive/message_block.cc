#include "jetstream/archive/message_block.h"

#include <algorithm>
#include <utility>

#include "jetstream/archive/little_endian.h"
#include "jetstream/archive/s2_stream.h"
#include "protocol/sha256.h"
#include "protocol/to_size.h"

namespace pipit::js::archive {
namespace {

constexpr size_t kRecordHead = 22, kChecksumBytes = 8;
constexpr uint64_t kHasHeaders = uint64_t{1} << 31;  // of a record's length
constexpr uint64_t kErased = uint64_t{1} << 63, kDeletion = uint64_t{1} << 62;  // of its sequence

}  // namespace

Result<void> decompress_block(std::string& block) {
  constexpr std::string_view kCompressed("cmp\1", 4);
  if (!block.starts_with(kCompressed)) return {};
  NumberReader head(std::string_view(block).substr(kCompressed.size()));
  (void)head.varint();  // the uncompressed size
  const std::string_view body = head.rest();
  if (!head.ok() || body.size() < kChecksumBytes)
    return archive_fault("a message block is damaged");
  // The last record's checksum is left as it is, behind the compressed bytes.
  TextSource compressed(body.substr(0, body.size() - kChecksumBytes));
  S2Reader reader(compressed);
  std::string plain;
  std::string step(size_t{1} << 20, '\0');
  Result<void> outcome;
  for (bool more = true; more;) {
    const auto read = reader.read(step.data(), step.size());
    if (read)
      plain.append(step, 0, read.value());
    else
      outcome = read.error();
    if (plain.size() > kBlockMost) return archive_fault("a message block is too large");
    more = !read || read.value() > 0;
  }
  plain += body.substr(body.size() - kChecksumBytes);
  block = std::move(plain);
  return outcome;
}

BlockReader::BlockReader(std::string_view block, std::string_view stream, uint32_t number)
    : key_(proto::sha256(std::string(stream) + '-' + std::to_string(number))), rest_(block) {}

Result<bool> BlockReader::next(BlockRecord& record) {
  if (rest_.empty()) return false;
  const auto damaged = [] { return archive_fault("a message block is damaged"); };
  NumberReader head(rest_);
  const uint64_t length = head.fixed(4), seq = head.fixed(8);
  const auto ts_ns = static_cast<int64_t>(head.fixed(8));
  const size_t subject_size = to_size(head.fixed(2));
  const size_t size = to_size(length & ~kHasHeaders);
  if (!head.ok() || size > rest_.size() || size < kRecordHead + subject_size + kChecksumBytes)
    return damaged();
  const std::string_view body = rest_.substr(kRecordHead, size - kRecordHead - kChecksumBytes);
  record = {BlockRecord::Kind::message, seq, ts_ns, body.substr(0, subject_size), {}, {}};
  record.payload = body.substr(subject_size);
  HighwayHash hash(key_);
  hash.add(rest_.substr(4, 16));
  hash.add(record.subject);
  if ((length & kHasHeaders) != 0) {
    NumberReader sized(record.payload);
    const size_t headers_size = to_size(sized.fixed(4));
    hash.add(sized.rest());
    record.headers = sized.take(headers_size);
    record.payload = sized.rest();
    if (!sized.ok()) return damaged();
  } else {
    hash.add(record.payload);
  }
  if (hash.finish() != NumberReader(rest_.substr(size - kChecksumBytes)).fixed(8)) return damaged();
  rest_.remove_prefix(size);
  if ((seq & kDeletion) != 0)
    record.kind = BlockRecord::Kind::deletion;
  else if (seq == 0 || (seq & kErased) != 0)
    record.kind = BlockRecord::Kind::hole;
  record.seq &= ~(kErased | kDeletion);
  return true;
}

// Usually the damaged record's length is intact, and leads to the next record. Otherwise any offset
// may start a record. Bogus lengths could make that search very slow, so the number of hashed bytes
// is limited.
bool BlockReader::skip_damage() {
  constexpr uint64_t kReadAgainMost = 16;  // times the rest of the block
  uint64_t left = kReadAgainMost * rest_.size();
  const auto is_whole = [&](std::string_view place) {
    const uint64_t size = NumberReader(place).fixed(4) & ~kHasHeaders;
    if (size < kRecordHead + kChecksumBytes || size > place.size() || size > left) return false;
    left -= size;
    const std::string_view before = std::exchange(rest_, place);
    BlockRecord record;
    const bool whole = next(record).ok();
    rest_ = whole ? place : before;
    return whole;
  };
  const size_t size = to_size(NumberReader(rest_).fixed(4) & ~kHasHeaders);
  if (size > 0 && size < rest_.size() && is_whole(rest_.substr(size))) return true;
  for (size_t at = 1; at + kRecordHead + kChecksumBytes <= rest_.size(); ++at)
    if (is_whole(rest_.substr(at))) return true;
  rest_ = {};
  return false;
}

}  // namespace pipit::js::archive

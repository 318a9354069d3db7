#include "jetstream/archive/s2_stream.h"

#include <snappy-c.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <utility>

#include "jetstream/archive/crc32c.h"
#include "jetstream/archive/s2_block.h"

namespace pipit::js::archive {
namespace {

constexpr std::string_view kSnappyName = "sNaPpY", kS2Name = "S2sTwO";
constexpr size_t kChunkBytes = 1u << 20;  // as S2 itself writes them
constexpr size_t kChunkHead = S2Decoder::kHeadSize, kChecksum = 4;

enum ChunkKind : uint8_t {
  kCompressed = 0x00,
  kPlain = 0x01,
  kLastUnknown = 0x7f,  // the last type that a reader must not skip
  kBegins = 0xff,
};

uint32_t masked_checksum(std::string_view bytes) {
  const uint32_t crc = crc32c(bytes);
  return (crc >> 15 | crc << 17) + 0xa282ead8;
}

void put_little_endian(char* out, size_t value, size_t bytes) {
  for (size_t i = 0; i < bytes; ++i) out[i] = static_cast<char>(value >> (8 * i) & 0xff);
}

uint32_t little_endian(const char* in, size_t bytes) {
  uint32_t value = 0;
  for (size_t i = 0; i < bytes; ++i)
    value |= uint32_t{static_cast<unsigned char>(in[i])} << (8 * i);
  return value;
}

}  // namespace

void append_s2_chunk(std::string_view bytes, bool compress, std::string& out) {
  const size_t head = out.size(), content = head + kChunkHead + kChecksum;
  size_t size = compress ? snappy_max_compressed_length(bytes.size()) : 0;
  out.resize(content + size);
  const bool compressed =
      compress &&
      snappy_compress(bytes.data(), bytes.size(), out.data() + content, &size) == SNAPPY_OK &&
      size < bytes.size() - bytes.size() / 8;
  out.resize(content + (compressed ? size : 0));
  if (!compressed) out += bytes;
  out[head] = static_cast<char>(compressed ? kCompressed : kPlain);
  put_little_endian(out.data() + head + 1, out.size() - head - kChunkHead, 3);
  put_little_endian(out.data() + head + kChunkHead, masked_checksum(bytes), kChecksum);
}

Result<size_t> S2Decoder::read_head(std::string_view head, size_t most) {
  kind_ = static_cast<uint8_t>(head[0]);
  most_ = most;
  const size_t size = little_endian(head.data() + 1, 3);
  if (kind_ == kBegins ? size != kS2Name.size() : !begun_)
    return archive_fault("the data is not compressed with S2 or Snappy");
  const bool has_content = kind_ == kCompressed || kind_ == kPlain;
  if (!has_content && kind_ <= kLastUnknown)
    return archive_fault("a compressed chunk has an unknown type");
  if ((has_content && size < kChecksum) ||
      size > (kind_ == kPlain ? most + kChecksum : most + most / 4))
    return archive_fault("a compressed chunk has an invalid size");
  return size;
}

Result<void> S2Decoder::read_body(std::string_view body, std::string& out) {
  out.clear();
  if (kind_ == kBegins) {
    if (body != kS2Name && body != kSnappyName)
      return archive_fault("the data is not compressed with S2 or Snappy");
    begun_ = true;
  }
  // Other chunk types are padding, or an index for readers that seek.
  if (kind_ != kCompressed && kind_ != kPlain) return {};
  const std::string_view content = body.substr(kChecksum);
  if (kind_ == kPlain) {
    out.assign(content);
  } else if (auto decoded = decode_s2_block(content, most_, out); !decoded) {
    out.clear();
    return decoded.take_error();
  }
  if (masked_checksum(out) == little_endian(body.data(), kChecksum)) return {};
  out.clear();
  return archive_fault("a checksum is wrong: the data was changed or damaged");
}

Result<void> S2Writer::write(std::string_view bytes) {
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, kChunkBytes - gathered_.size());
    gathered_ += part;
    bytes.remove_prefix(part.size());
    if (gathered_.size() == kChunkBytes) PIPIT_TRY(write_chunk());
  }
  return {};
}

Result<void> S2Writer::end() {
  if (gathered_.empty()) return {};
  return write_chunk();
}

Result<void> S2Writer::write_chunk() {
  if (!std::exchange(begun_, true)) PIPIT_TRY(to_.write(kS2Begin));
  chunk_.clear();
  append_s2_chunk(gathered_, true, chunk_);
  gathered_.clear();
  return to_.write(chunk_);
}

Result<size_t> S2Reader::read(char* out, size_t size) {
  while (at_ == bytes_.size()) {
    const auto more = next_chunk();
    if (!more) return more.error();
    if (!more.value()) return size_t{0};
  }
  const size_t part = std::min(size, bytes_.size() - at_);
  std::memcpy(out, bytes_.data() + at_, part);
  at_ += part;
  return part;
}

// Reads the next `size` compressed bytes into chunk_.
Result<void> S2Reader::take(size_t size) {
  chunk_.resize(size);
  const auto have = read_all(from_, chunk_.data(), size);
  if (!have) return have.error();
  if (have.value() < size) return archive_fault("the data ends in the middle of a chunk");
  return {};
}

// Returns false at the end of the input.
Result<bool> S2Reader::next_chunk() {
  char head[kChunkHead];
  const auto have = read_all(from_, head, sizeof head);
  if (!have) return have.error();
  if (have.value() == 0) return false;
  if (have.value() < sizeof head) return archive_fault("the data ends in the middle of a chunk");
  const auto size = decoder_.read_head({head, sizeof head}, kS2ChunkMax);
  if (!size) return size.error();
  PIPIT_TRY(take(size.value()));
  at_ = 0;
  PIPIT_TRY(decoder_.read_body(chunk_, bytes_));
  return true;
}

}  // namespace pipit::js::archive

// The framing format of Snappy and S2: each chunk has a type, a size and a checksum of its
// contents. The writer uses libsnappy, whose blocks are valid S2. The reader accepts both formats.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "jetstream/archive/byte_stream.h"

namespace pipit::js::archive {

// The format's limit for the uncompressed size of a chunk.
inline constexpr size_t kS2ChunkMax = 4u << 20;

// The first chunk of a stream.
inline constexpr std::string_view kS2Begin("\xff\x06\x00\x00S2sTwO", 10);

// Appends a chunk with `bytes` (at most kS2ChunkMax). It is uncompressed without `compress`, or if compression saves little.
void append_s2_chunk(std::string_view bytes, bool compress, std::string& out);

// Decodes the chunks of a stream in their order. Errors are Errc::invalid_argument.
class S2Decoder {
 public:
  static constexpr size_t kHeadSize = 4;

  // Reads the head of the next chunk, and returns the size of the body that follows it. `most`: the uncompressed bytes
  // that the chunk may hold, at most kS2ChunkMax.
  Result<size_t> read_head(std::string_view head, size_t most);
  // Decodes that body into `out`, which may become empty. After an error `out` is empty.
  Result<void> read_body(std::string_view body, std::string& out);

 private:
  size_t most_ = 0;
  uint8_t kind_ = 0;
  bool begun_ = false;
};

// Compresses its input in chunks of 1 MiB. Call end() to flush; the destructor does not.
class S2Writer final : public ByteSink {
 public:
  // `to` outlives this.
  explicit S2Writer(ByteSink& to) : to_(to) {}

  Result<void> write(std::string_view bytes) override;
  Result<void> end();

 private:
  Result<void> write_chunk();

  ByteSink& to_;
  std::string gathered_, chunk_;
  bool begun_ = false;
};

class S2Reader final : public ByteSource {
 public:
  // `from` outlives this.
  explicit S2Reader(ByteSource& from) : from_(from) {}

  // After an error the next call continues after the damaged chunk.
  Result<size_t> read(char* out, size_t size) override;

 private:
  Result<bool> next_chunk();
  Result<void> take(size_t size);

  ByteSource& from_;
  std::string chunk_, bytes_;
  size_t at_ = 0;  // the read position in bytes_
  S2Decoder decoder_;
};

}  // namespace pipit::js::archive

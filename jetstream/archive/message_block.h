// Parses a message block, the file in which nats-server stores messages (N.blk). It is a sequence
// of checksummed records. A deletion is a separate record in the block that was current at that
// time. The input is untrusted. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "jetstream/archive/byte_stream.h"
#include "jetstream/archive/highway_hash.h"

namespace pipit::js::archive {

// An upper bound for the size of a block, even one that holds a very large message.
inline constexpr uint64_t kBlockMost = 256u << 20;

struct BlockRecord {
  enum class Kind : uint8_t {
    message,
    hole,      // the sequence was assigned, and its message erased
    deletion,  // deletes an earlier message, which may already be gone
  };
  Kind kind = Kind::message;
  uint64_t seq = 0;
  int64_t ts_ns = 0;
  std::string_view subject, headers, payload;  // views into the block
};

// Replaces `block` by its plain bytes, if it is compressed. If some of its chunks are damaged, returns an error, and
// `block` has the plain bytes of the others.
Result<void> decompress_block(std::string& block);

class BlockReader {
 public:
  // `block` outlives this. `stream` and `number` are part of the checksums' key.
  BlockReader(std::string_view block, std::string_view stream, uint32_t number);

  // False: the end. Errc::invalid_argument: no whole record is there, or its checksum is wrong; see
  // skip_damage().
  Result<bool> next(BlockRecord& record);
  // After that error: skips to the next undamaged record. False: there is none.
  bool skip_damage();

 private:
  const HighwayHash::Key key_;
  std::string_view rest_;
};

}  // namespace pipit::js::archive

// Parses nats-server's indexes (index.db since 2.10, N.idx before), which record the sequences that
// hold a message. Blocks may still contain deleted messages. The input is untrusted. Pure.
#pragma once
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/archive/byte_stream.h"

namespace pipit::js::archive {

struct BlockIndex {
  uint64_t first_seq = 0, last_seq = 0;  // first_seq is last_seq + 1 if there is no message
  std::vector<std::pair<uint64_t, uint64_t>> deleted;  // inclusive ranges, ascending
  int64_t last_ts_ns = 0;                              // of last_seq; 0: not known
};

Result<BlockIndex> read_block_index(std::string_view bytes);
// Returns the blocks that existed when the index was written. Only the last has a timestamp, that
// of the stream's last sequence.
Result<std::vector<BlockIndex>> read_stream_index(std::string_view bytes, std::string_view stream);

// The file sources.db, since 2.15: the last message that each source of the stream has copied.
struct SourcesIndex {
  struct Source {
    std::string_view key, identity;  // views into the bytes
    uint64_t seq = 0;                // in the origin; 0: none
  };
  uint64_t next_seq = 0;  // it does not cover the stream's messages from this sequence on
  std::vector<Source> sources;
};
Result<SourcesIndex> read_sources_index(std::string_view bytes);

}  // namespace pipit::js::archive

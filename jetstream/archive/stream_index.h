// These readers parse nats-server's indexes (index.db, since 2.10; N.idx before), which say what sequences
// hold a message. Blocks may have messages that are gone by now. Bytes from anywhere. Pure.
#pragma once
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/archive/byte_stream.h"

namespace pipit::js::archive {

struct BlockIndex {
  uint64_t first_seq = 0, last_seq = 0;  // first_seq is last_seq + 1 if there is no message
  std::vector<std::pair<uint64_t, uint64_t>> deleted;  // from, through; between them, as they rise
  int64_t last_ts_ns = 0;                              // of last_seq; 0: not known
};

Result<BlockIndex> read_block_index(std::string_view bytes);
// All blocks that there were when it was written. Only the last one has a time: that of the stream's last sequence.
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

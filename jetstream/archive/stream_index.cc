#include "jetstream/archive/stream_index.h"

#include <algorithm>

#include "jetstream/archive/highway_hash.h"
#include "jetstream/archive/little_endian.h"
#include "protocol/sha256.h"
#include "protocol/to_size.h"

namespace pipit::js::archive {
namespace {

constexpr uint64_t kFileMagic = 22, kSetMagic = 22, kStateMagic = 11;
constexpr size_t kLastChecksum = 8;
constexpr uint64_t kNoSequence = uint64_t{1} << 63;

void add_deleted(BlockIndex& block, uint64_t seq) {
  if (!block.deleted.empty() && block.deleted.back().second + 1 == seq)
    block.deleted.back().second = seq;
  else
    block.deleted.emplace_back(seq, seq);
}

// A set of sequences: nodes with a base and a bit for each sequence from there on, in the order of a tree.
void read_set(NumberReader& numbers, BlockIndex& block) {
  const bool known = numbers.fixed(1) == kSetMagic;
  const uint64_t version = numbers.fixed(1);
  if (!known || version < 1 || version > 2) return numbers.fail();
  const size_t words = version == 1 ? 64 : 32;
  const uint64_t nodes = numbers.fixed(4);
  (void)numbers.fixed(4);  // how many sequences
  for (uint64_t i = 0; i < nodes && numbers.ok(); ++i) {
    const uint64_t base = numbers.fixed(8);
    for (uint64_t word = 0; word < words; ++word) {
      const uint64_t bits = numbers.fixed(8);
      for (uint64_t bit = 0; bit < 64 && bits >> bit != 0; ++bit)
        if ((bits >> bit & 1) != 0) add_deleted(block, base + word * 64 + bit);
    }
    (void)numbers.fixed(2);  // the node's height
  }
  std::sort(block.deleted.begin(), block.deleted.end());
}

void skip_subjects(NumberReader& numbers, uint64_t version) {
  for (uint64_t left = numbers.varint(); left > 0 && numbers.ok(); --left) {
    const uint64_t size = numbers.varint();
    if (size == 0) continue;
    (void)numbers.take(to_size(size));
    const uint64_t messages = numbers.varint();
    (void)numbers.varint();  // the subject's first block
    if (messages > 1 || version >= 4) (void)numbers.varint();
  }
}

}  // namespace

Result<BlockIndex> read_block_index(std::string_view bytes) {
  NumberReader numbers(bytes);
  const bool known = numbers.fixed(1) == kFileMagic;
  const uint64_t version = numbers.fixed(1);
  BlockIndex index;
  (void)numbers.varint();  // messages
  (void)numbers.varint();  // bytes
  index.first_seq = numbers.varint() & ~kNoSequence;
  (void)numbers.signed_varint();
  index.last_seq = numbers.varint() & ~kNoSequence;
  index.last_ts_ns = numbers.signed_varint();
  const uint64_t deleted = numbers.varint();
  (void)numbers.take(kLastChecksum);
  if (version == 2 && deleted > 0) {
    read_set(numbers, index);
  } else {
    for (uint64_t i = 0; i < deleted && numbers.ok(); ++i)
      add_deleted(index, index.first_seq + (numbers.varint() & ~kNoSequence));
    std::sort(index.deleted.begin(), index.deleted.end());
  }
  if (!known || !numbers.ok() || version < 1 || version > 2)
    return archive_fault("the index of a message block is damaged");
  return index;
}

Result<std::vector<BlockIndex>> read_stream_index(std::string_view bytes, std::string_view stream) {
  const auto damaged = [] { return archive_fault("the index of the stream is damaged"); };
  constexpr size_t kHash = 8;
  if (bytes.size() < kHash) return damaged();
  HighwayHash hash(proto::sha256(stream));
  hash.add(bytes.substr(0, bytes.size() - kHash));
  if (hash.finish() != NumberReader(bytes.substr(bytes.size() - kHash)).fixed(kHash))
    return damaged();
  NumberReader numbers(bytes.substr(0, bytes.size() - kHash));
  const bool known = numbers.fixed(1) == kStateMagic;
  const uint64_t version = numbers.fixed(1);
  for (int i = 0; i < 5; ++i) (void)numbers.varint();  // the state of the stream
  const int64_t last_ts_ns = numbers.signed_varint();
  skip_subjects(numbers, version);
  std::vector<BlockIndex> blocks;
  for (uint64_t left = numbers.varint(); left > 0 && numbers.ok(); --left) {
    BlockIndex& block = blocks.emplace_back();
    (void)numbers.varint();  // the block's number
    (void)numbers.varint();  // bytes
    block.first_seq = numbers.varint();
    (void)numbers.varint();
    block.last_seq = numbers.varint();
    (void)numbers.varint();
    const uint64_t deleted = numbers.varint();
    if (version >= 2) (void)numbers.varint();  // messages with a TTL
    if (version >= 3) (void)numbers.varint();  // schedules
    if (deleted > 0) read_set(numbers, block);
  }
  if (!known || !numbers.ok() || version > 4) return damaged();
  if (!blocks.empty()) blocks.back().last_ts_ns = last_ts_ns;
  return blocks;
}

Result<SourcesIndex> read_sources_index(std::string_view bytes) {
  NumberReader numbers(bytes);
  const bool known = numbers.fixed(1) == 1;
  uint64_t left = numbers.fixed(8);
  SourcesIndex index;
  index.next_seq = numbers.fixed(8);
  for (; left > 0 && numbers.ok(); --left) {
    SourcesIndex::Source& source = index.sources.emplace_back();
    source.key = numbers.take(to_size(numbers.varint()));
    source.seq = numbers.varint();
    source.identity = numbers.take(to_size(numbers.varint()));
  }
  if (!known || !numbers.ok()) return archive_fault("the index of the sources is damaged");
  return index;
}

}  // namespace pipit::js::archive

#include "jetstream/store/index/bloom_filter.h"

#include <algorithm>
#include <array>

namespace pipit::js::store {
namespace {

constexpr uint64_t kBitsOfBlock = 512;
constexpr uint32_t kMostHashes =
    7;  // each is nine bits of the key's low half, whose lowest bit is always set in an id

// The high half of a key chooses the block. The low half has to differ between the keys of one block in all its bits.
MessageId key_of_subject(uint64_t hash) {
  constexpr uint64_t kOdd = 0x9E3779B97F4A7C15;
  const uint64_t mixed = (hash ^ hash >> 32) * kOdd;
  MessageId key;
  key.high = hash;
  key.low = mixed ^ mixed >> 32;
  return key;
}

}  // namespace

// The best number of hashes is ln 2 times the bits for each key.
BloomFilter::BloomFilter(size_t blocks, Budget& budget)
    : budget_(budget),
      bits_per_key_(budget.bits_per_key),
      hashes_(std::min((bits_per_key_ * 7 + 4) / 10, kMostHashes)),
      blocks_(blocks) {}

std::shared_ptr<BloomFilter> BloomFilter::make(uint32_t keys, Budget& budget) {
  const auto blocks = static_cast<size_t>(uint64_t{keys} * budget.bits_per_key / kBitsOfBlock + 1);
  const size_t bytes = blocks * sizeof(Block);
  if (budget.bytes.fetch_add(bytes) + bytes > budget.most) {
    budget.bytes -= bytes;
    return nullptr;
  }
  return std::shared_ptr<BloomFilter>(new BloomFilter(blocks, budget));
}

BloomFilter::Made BloomFilter::of_ids(Index& index, Budget& budget) {
  const std::shared_ptr<BloomFilter> filter = make(index.ids(), budget);
  for (uint32_t i = 0; filter && i < index.ids(); ++i) {
    auto row = index.id(i);
    if (!row) return row.take_error();
    filter->add(row.value().id);
  }
  return std::shared_ptr<const BloomFilter>(filter);
}

BloomFilter::Made BloomFilter::of_subjects(Index& index, Budget& budget) {
  const std::shared_ptr<BloomFilter> filter = make(index.subjects(), budget);
  std::array<SubjectRow, 512> rows;
  for (uint32_t next = 0; filter && next < index.subjects();) {
    auto count = index.rows(next, rows);
    if (!count) return count.take_error();
    for (size_t i = 0; i < count.value(); ++i) filter->add(key_of_subject(rows[i].hash));
    next += static_cast<uint32_t>(count.value());
  }
  return std::shared_ptr<const BloomFilter>(filter);
}

size_t BloomFilter::block_of(MessageId key) const {
  return static_cast<size_t>((key.high >> 32) * blocks_.size() >> 32);
}

void BloomFilter::add(MessageId key) {
  Block& block = blocks_[block_of(key)];
  for (uint32_t bit = 0; bit < hashes_; ++bit) {
    const uint64_t at = key.low >> (9 * bit + 1) & 511;
    block.words[at / 64] |= uint64_t{1} << at % 64;
  }
}

// Without a branch for each bit, so that the processor can fetch the blocks of several filters at once.
bool BloomFilter::may_have(MessageId id) const {
  const Block& block = blocks_[block_of(id)];
  uint64_t all = 1;
  for (uint32_t bit = 0; bit < hashes_; ++bit) {
    const uint64_t at = id.low >> (9 * bit + 1) & 511;
    all &= block.words[at / 64] >> at % 64;
  }
  return all != 0;
}

bool BloomFilter::may_have_subject(uint64_t hash) const { return may_have(key_of_subject(hash)); }

}  // namespace pipit::js::store

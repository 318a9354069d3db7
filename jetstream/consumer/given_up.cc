#include "jetstream/consumer/given_up.h"

#include <algorithm>

namespace pipit::js {
namespace {

constexpr uint64_t kBlockSequences = 65'536, kNonePresent = ~uint64_t{0};
constexpr size_t kBlockBytes = 144;

constexpr uint64_t last_of_block(uint64_t seq) { return seq | (kBlockSequences - 1); }

}  // namespace

std::optional<uint64_t> GivenUpMessages::times(uint64_t seq) const {
  const uint64_t number = seq / kBlockSequences;
  for (auto at = blocks_.lower_bound({number, 0}); at != blocks_.end() && at->first.first == number;
       ++at)
    if (at->second.seqs.contains(seq)) return at->first.second;
  return {};
}

std::optional<GivenUpMessages::Run> GivenUpMessages::next(uint64_t seq) const {
  std::optional<Run> run;
  for (auto at = blocks_.lower_bound({seq / kBlockSequences, 0}); at != blocks_.end(); ++at) {
    if (run && run->first / kBlockSequences < at->first.first) break;
    const store::SequenceSet& seqs = at->second.seqs;
    const uint64_t first = seqs.next_present(seq);
    if (first < (run ? run->first : kNonePresent))
      run = Run{first, seqs.next_absent(first) - 1, at->first.second};
  }
  return run;
}

uint64_t GivenUpMessages::count_of(uint64_t times) const {
  uint64_t count = 0;
  for (const auto& [place, block] : blocks_)
    if (place.second == times) count += block.size;
  return count;
}

uint64_t GivenUpMessages::most_runs() const {
  uint64_t count = 0;
  for (const auto& [place, block] : blocks_)
    count += block.seqs.words().empty() ? block.seqs.runs().size() : block.size;
  return count;
}

void GivenUpMessages::insert(Run run) {
  for (;;) {
    const uint64_t last = std::min(run.last, last_of_block(run.first));
    const auto [at, is_new] = blocks_.try_emplace({run.first / kBlockSequences, run.times});
    Block& block = at->second;
    bytes_ -= block.seqs.bytes();
    block.seqs.insert({run.first, last});
    bytes_ += block.seqs.bytes() + (is_new ? kBlockBytes : 0);
    block.size += last - run.first + 1;
    size_ += last - run.first + 1;
    if (last == run.last) return;
    run.first = last + 1;
  }
}

uint64_t GivenUpMessages::erase(store::SequenceRange range) {
  const uint64_t before = size_;
  auto at = blocks_.lower_bound({range.first / kBlockSequences, 0});
  while (at != blocks_.end() && at->first.first <= range.last / kBlockSequences) {
    Block& block = at->second;
    const uint64_t first = at->first.first * kBlockSequences;
    bytes_ -= block.seqs.bytes();
    size_ -= block.size;
    if (range.first <= first && last_of_block(first) <= range.last) block.size = 0;
    for (uint64_t seq = range.first; block.size > 0; --block.size) {
      seq = block.seqs.next_present(seq);
      if (seq == kNonePresent || seq > range.last) break;
      block.seqs.erase(seq);
    }
    if (block.size == 0) {
      bytes_ -= kBlockBytes;
      at = blocks_.erase(at);
      continue;
    }
    bytes_ += block.seqs.bytes();
    size_ += block.size;
    ++at;
  }
  return before - size_;
}

}  // namespace pipit::js

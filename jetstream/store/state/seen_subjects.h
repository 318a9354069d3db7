// SeenSubjects: a set of subjects that stores only their hashes, in 11 to 22 bytes each. The seed
// is secret, so clients cannot craft collisions.
#pragma once
#include <xxhash.h>

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

namespace pipit::js::store {

class SeenSubjects {
 public:
  explicit SeenSubjects(uint64_t seed) : seed_(seed) {}

  // Returns false if the subject was already in the set.
  bool insert(std::string_view subject) {
    if (count_ >= slots_.size() / 4 * 3) grow();
    const uint64_t hash = XXH3_64bits_withSeed(subject.data(), subject.size(), seed_);
    uint64_t& slot = slot_of(std::max<uint64_t>(hash, 1));
    if (slot != 0) return false;
    slot = std::max<uint64_t>(hash, 1);
    ++count_;
    return true;
  }
  bool has(std::string_view subject) {
    const uint64_t hash = XXH3_64bits_withSeed(subject.data(), subject.size(), seed_);
    return count_ > 0 && slot_of(std::max<uint64_t>(hash, 1)) != 0;
  }
  // Inserts a subject by its hash_subject(). Do not mix this with insert() in one set.
  void insert_hash(uint64_t hash) { insert({reinterpret_cast<const char*>(&hash), sizeof hash}); }
  bool has_hash(uint64_t hash) { return has({reinterpret_cast<const char*>(&hash), sizeof hash}); }
  size_t size() const { return count_; }

 private:
  // Returns the slot with this hash, or the empty slot for it.
  uint64_t& slot_of(uint64_t hash) {
    size_t at = static_cast<size_t>(hash) & (slots_.size() - 1);
    while (slots_[at] != 0 && slots_[at] != hash) at = (at + 1) & (slots_.size() - 1);
    return slots_[at];
  }
  void grow() {
    const std::vector<uint64_t> before =
        std::exchange(slots_, std::vector<uint64_t>(std::max<size_t>(slots_.size() * 2, 64)));
    for (const uint64_t hash : before)
      if (hash != 0) slot_of(hash) = hash;
  }

  const uint64_t seed_;
  std::vector<uint64_t> slots_;  // the size is a power of two; 0 marks an empty slot
  size_t count_ = 0;
};

}  // namespace pipit::js::store

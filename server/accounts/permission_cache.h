// PermissionCache caches recent publish permission checks by permission set and subject. All
// connections of a reactor share one. A cached subject costs a hash and a comparison, however many
// rules there are; repeating the previous subject costs only the comparison.
//
// Rejected: a cache for each connection, as in nats-server. Many connections have the same permissions, and an idle one
// should need no memory for them.
#pragma once
#include <xxhash.h>

#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <string_view>

#include "server/accounts/permission_set.h"

namespace pipit {

class PermissionCache {
 public:
  bool allowed(const PermissionSet& rights, std::string_view subject) {
    if (last_ != nullptr && last_->is_for(rights, subject)) [[likely]]
      return last_->allowed;
    return find(rights, subject);
  }
  void clear() {
    last_ = nullptr;
    entries_.reset();
  }

 private:
  // The table takes 1 MiB, but unused pages stay untouched. Each subject has two adjacent slots.
  static constexpr size_t kEntries = 16 * 1024;
  struct Entry {
    uint64_t rights;  // PermissionSet::number(), because addresses are reused
    uint8_t size;
    bool allowed;
    char text[54];

    bool is_for(const PermissionSet& whose, std::string_view subject) const {
      return rights == whose.number() && size == subject.size() &&
             std::memcmp(text, subject.data(), subject.size()) == 0;
    }
  };
  struct Free {
    void operator()(Entry* entries) const { std::free(entries); }
  };
  static_assert(sizeof(Entry) == 64);

  static size_t place_of(const PermissionSet& rights, std::string_view subject) {
    const uint64_t hash = XXH3_64bits_withSeed(subject.data(), subject.size(), rights.number());
    return hash % kEntries;
  }
  bool find(const PermissionSet& rights, std::string_view subject);
  bool missed(const PermissionSet& rights, std::string_view subject);

  const Entry* last_ = nullptr;             // the last entry used; it may have been overwritten
  std::unique_ptr<Entry[], Free> entries_;  // made when first needed
};

}  // namespace pipit

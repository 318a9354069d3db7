// PermissionCache: what was asked lately of the permissions to publish, by rights and subject. One for
// each reactor, for all of its connections. So a publish to a subject that came by before costs a
// hash and a comparison, however long the permissions are, and one to the subject of the publish before
// only the comparison.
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
  // 1 MiB, of which only what is used is touched. Each subject has two places, side by side.
  static constexpr size_t kEntries = 16 * 1024;
  struct Entry {
    uint64_t rights;  // PermissionSet::number(): an address may be another one's later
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

  const Entry* last_ = nullptr;             // asked for last; another's, perhaps, by now
  std::unique_ptr<Entry[], Free> entries_;  // made when first needed
};

}  // namespace pipit

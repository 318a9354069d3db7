// WithdrawnKeys remembers the keys that have recently left one key set. After a rotation, honest clients still present tokens
// of such keys, and must not lock out their address. These keys never admit a client. Any thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <vector>

#include "server/parts/tokens/openid/openid_token.h"

namespace pipit::openid {

class WithdrawnKeys {
 public:
  // A forged token without a key id costs one signature check for each key.
  static constexpr size_t kMaxKeys = 8;
  static constexpr int64_t kRememberedNs = 86400 * kNsPerSecond;

  // The keys of the previous call that `current` lacks count as withdrawn at `now_ns`, a monotonic time.
  void update(std::vector<TokenKey> current, int64_t now_ns);
  // Slow, because it checks signatures.
  bool have_signed(const OpenIdToken& token, int64_t now_ns) const;

 private:
  struct Entry {
    TokenKey key;
    int64_t withdrawn_ns = 0;
  };

  mutable std::mutex mutex_;
  std::vector<TokenKey> current_;
  std::vector<Entry> withdrawn_;  // the oldest first
};

}  // namespace pipit::openid

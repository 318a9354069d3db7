// KeyFile holds a provider's keys from a file that may be replaced at any time. One thread.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"
#include "server/parts/tokens/openid/token_keys.h"
#include "transport/platform/file.h"

namespace pipit::openid {

// All keys in the file at `path`, a JWKS or PEM. Errc::io, Errc::exhausted or Errc::invalid_argument, with its name.
Result<std::vector<TokenKey>> read_keys(const std::string& path, bool may_be_empty = false);

class KeyFile {
 public:
  // The minimum interval at which an unknown key id causes an apparently unchanged file to be read
  // again.
  static constexpr int64_t kAgainNs = 1'000'000'000;

  explicit KeyFile(std::string path) : path_(std::move(path)) {}

  // Reads the file if it has changed, or if no key has this id. True: the read failed, `fault` has
  // the cause, and the previous keys stay in use.
  bool refresh(std::string_view key_id, int64_t now_ns, std::string& fault);
  const std::vector<TokenKey>& keys() const { return keys_; }
  // Changes whenever the keys change.
  uint64_t version() const { return version_; }

 private:
  std::string path_;
  std::vector<TokenKey> keys_;
  std::optional<net::FileStatus> seen_;
  int64_t read_ns_ = -kAgainNs;
  uint64_t version_ = 0;
};

}  // namespace pipit::openid

// The files of a stream that nats-server has encrypted (`key` of its `jetstream` block), read as if it had
// not. Each stream, consumer and message block has a key of its own, which lies beside it, sealed with one
// that follows from the secret.
#pragma once
#include <string>
#include <utility>
#include <vector>

#include "jetstream/transfer/files_to_backup.h"

namespace pipit {

class EncryptedFiles final : public js::FileFolder {
 public:
  // `files` outlives it. `secrets`: those that nats-server has had; the one that fits is taken.
  EncryptedFiles(js::FileFolder& files, std::string account, std::string stream,
                 std::vector<std::string> secrets)
      : files_(files),
        account_(std::move(account)),
        stream_(std::move(stream)),
        secrets_(std::move(secrets)) {}

  std::vector<std::string> names() override { return files_.names(); }
  // Errc::denied: no secret fits. Errc::not_built: there is no TLS library to decrypt with.
  Result<std::string> read(const std::string& name) override;

 private:
  js::FileFolder& files_;
  const std::string account_, stream_;
  const std::vector<std::string> secrets_;
};

}  // namespace pipit

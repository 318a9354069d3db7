// Decrypts the files of a stream that nats-server has encrypted (`key` in its `jetstream` block).
// Each stream, consumer and message block has its own key file, which is encrypted with a key
// derived from the secret.
#pragma once
#include <string>
#include <utility>
#include <vector>

#include "jetstream/transfer/files_to_backup.h"

namespace pipit {

class EncryptedFiles final : public js::FileFolder {
 public:
  // `files` outlives this. Each of `secrets` is tried until one works.
  EncryptedFiles(js::FileFolder& files, std::string account, std::string stream,
                 std::vector<std::string> secrets)
      : files_(files),
        account_(std::move(account)),
        stream_(std::move(stream)),
        secrets_(std::move(secrets)) {}

  std::vector<std::string> names() override { return files_.names(); }
  bool is_purged() const override { return files_.is_purged(); }
  // Errc::denied: no secret fits. Errc::not_built: there is no TLS library to decrypt with.
  Result<std::string> read(const std::string& name) override;

 private:
  js::FileFolder& files_;
  const std::string account_, stream_;
  const std::vector<std::string> secrets_;
};

}  // namespace pipit

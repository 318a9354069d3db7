// NkeyAuthenticator handles users whose nkeys are in the options. They sign the INFO nonce, and a
// separate thread verifies the signature.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/auth/login.h"
#include "server/crypto/nkey.h"
#include "transport/worker_pool.h"

namespace pipit {

// True for a user's ML-DSA key or its id. The second letter of an Ed25519 key is A to D.
inline bool is_post_quantum_user(std::string_view key) { return key.starts_with("UPQ"); }
inline constexpr std::string_view kPostQuantumKey =
    "the user has a post-quantum key (ML-DSA), which Pipit does not support; use an Ed25519 key";

// Verifies that `key` has signed `nonce`; `signature` is encoded as in CONNECT. Returns an error
// text, or an empty string.
std::string signature_fault(const nkey::PublicKey& key, std::string_view nonce,
                            std::string_view signature);

class NkeyAuthenticator final : public Authenticator {
 public:
  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;
  void stop() override { thread_.stop(); }

 private:
  net::WorkerPool thread_;
};

}  // namespace pipit

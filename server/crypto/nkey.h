// nkeys: the keys by which users, accounts, operators and servers of NATS know each other. Ed25519 for
// signatures, X25519 ("curve") for sealed messages. As text they are base32 with a checksum, and the
// first letter tells the kind: U user, A account, O operator, N server, C cluster, X curve. The private
// half is written as a seed: S, then the letter of its kind.
//
// The text forms always work. Signatures and boxes come from libsodium: without it (built() is false)
// no key pair can be made and nothing verifies. Any thread. To sign or to verify takes 30 to 100 us, which
// is too long for a reactor: see AuthWorker.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::nkey {

// Values are the first byte of the binary form.
enum class Kind : uint8_t {
  account = 0,
  cluster = 2U << 3U,
  server = 13U << 3U,
  operators = 14U << 3U,
  user = 20U << 3U,
  curve = 23U << 3U,
};

using Bytes32 = std::array<unsigned char, 32>;

// True if this build has libsodium.
bool built();

struct PublicKey {
  Kind kind;
  Bytes32 bytes;
};
// Returns nullopt for a wrong prefix, length or checksum, and for a weak key that anybody could
// sign for.
std::optional<PublicKey> parse_public(std::string_view text);
std::string write_public(const PublicKey& key);
// True if `text` is a public key of this kind.
bool is_public(std::string_view text, Kind kind);

// `signature` is 64 raw bytes. Any other length, and any curve key, fails.
bool verify(const PublicKey& key, std::string_view message, std::string_view signature);

// A key pair. The destructor erases the private key; seed() exports it.
class KeyPair {
 public:
  // A new one. Requires: built().
  static KeyPair create(Kind kind);
  // Returns nullopt if `text` is not a seed, or if built() is false.
  static std::optional<KeyPair> from_seed(std::string_view text);
  KeyPair(const KeyPair&) = default;
  KeyPair& operator=(const KeyPair&) = default;
  ~KeyPair();

  Kind kind() const { return public_.kind; }
  const PublicKey& public_key() const { return public_; }
  std::string public_text() const { return write_public(public_); }
  std::string seed() const;

  // 64 raw bytes. Requires: no curve key.
  std::string sign(std::string_view message) const;

  // For a curve key: encrypts and authenticates `message` for `recipient`, another curve key. The
  // result is "xkv1", a 24-byte nonce and the box.
  std::string seal(std::string_view message, const PublicKey& recipient) const;
  // Returns nullopt unless `sender` has sealed the message for this key.
  std::optional<std::string> open(std::string_view sealed, const PublicKey& sender) const;

 private:
  KeyPair(Kind kind, const Bytes32& seed);
  Bytes32 seed_;
  PublicKey public_;
};

}  // namespace pipit::nkey

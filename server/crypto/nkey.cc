#include "server/crypto/nkey.h"

#include <algorithm>
#include <span>

#include "pipit/result.h"
#include "pipit_config.h"
#include "server/crypto/identity.h"
#if PIPIT_NKEYS
#include <sodium.h>
#endif

namespace pipit::nkey {
namespace {

constexpr std::string_view kBase32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
constexpr unsigned kSeedPrefix = 18U << 3U;  // 'S'
constexpr size_t kPublicSize = 56, kSeedSize = 58;

// CRC-16/XMODEM.
unsigned checksum(std::span<const unsigned char> bytes) {
  unsigned crc = 0;
  for (const unsigned char byte : bytes) {
    crc ^= static_cast<unsigned>(byte) << 8U;
    for (int bit = 0; bit < 8; ++bit)
      crc = ((crc & 0x8000U) != 0 ? (crc << 1U) ^ 0x1021U : crc << 1U) & 0xffffU;
  }
  return crc;
}

// Encodes `raw`, whose last two bytes are reserved for the checksum.
std::string write_text(std::span<unsigned char> raw) {
  const unsigned crc = checksum(raw.first(raw.size() - 2));
  raw[raw.size() - 2] = static_cast<unsigned char>(crc & 0xffU);
  raw[raw.size() - 1] = static_cast<unsigned char>(crc >> 8U);
  std::string text;
  text.reserve(kSeedSize);
  unsigned buffer = 0, bits = 0;
  for (const unsigned char byte : raw) {
    buffer = (buffer << 8U | byte) & 0xfffU;
    for (bits += 8; bits >= 5; bits -= 5) text += kBase32[buffer >> (bits - 5) & 31U];
  }
  if (bits > 0) text += kBase32[buffer << (5 - bits) & 31U];
  return text;
}

// False: the length, a character or the checksum is invalid. As in nats-server, the last
// character's surplus bits are ignored.
bool read_text(std::string_view text, std::span<unsigned char> raw) {
  if (text.size() != (raw.size() * 8 + 4) / 5) return false;
  unsigned buffer = 0, bits = 0;
  size_t at = 0;
  for (const char c : text) {
    const size_t value = kBase32.find(c);
    if (value == std::string_view::npos) return false;
    buffer = (buffer << 5U | static_cast<unsigned>(value)) & 0xfffU;
    if ((bits += 5) < 8) continue;
    bits -= 8;
    raw[at++] = static_cast<unsigned char>(buffer >> bits & 0xffU);
  }
  return checksum(raw.first(raw.size() - 2)) ==
         (raw[raw.size() - 2] | static_cast<unsigned>(raw[raw.size() - 1]) << 8U);
}

bool is_kind(unsigned prefix) {
  constexpr Kind kKinds[] = {Kind::account,   Kind::cluster, Kind::server,
                             Kind::operators, Kind::user,    Kind::curve};
  return std::ranges::any_of(kKinds, [&](Kind k) { return static_cast<unsigned>(k) == prefix; });
}

// Points of small order, without the sign bit. Anybody can forge a signature for them.
constexpr Bytes32 kWeak[] = {
    {},
    {1},
    {0x26, 0xe8, 0x95, 0x8f, 0xc2, 0xb2, 0x27, 0xb0, 0x45, 0xc3, 0xf4,
     0x89, 0xf2, 0xef, 0x98, 0xf0, 0xd5, 0xdf, 0xac, 0x05, 0xd3, 0xc6,
     0x33, 0x39, 0xb1, 0x38, 0x02, 0x88, 0x6d, 0x53, 0xfc, 0x05},
    {0xc7, 0x17, 0x6a, 0x70, 0x3d, 0x4d, 0xd8, 0x4f, 0xba, 0x3c, 0x0b,
     0x76, 0x0d, 0x10, 0x67, 0x0f, 0x2a, 0x20, 0x53, 0xfa, 0x2c, 0x39,
     0xcc, 0xc6, 0x4e, 0xc7, 0xfd, 0x77, 0x92, 0xac, 0x03, 0x7a},
};

bool is_weak(Bytes32 key) {
  key[31] &= 0x7fU;
  // p-1, p and p+1, for p = 2^255 - 19.
  const bool near_p =
      key[0] >= 0xec && key[0] <= 0xee && key[31] == 0x7f &&
      std::all_of(key.begin() + 1, key.end() - 1, [](unsigned char byte) { return byte == 0xff; });
  return near_p || std::ranges::find(kWeak, key) != std::end(kWeak);
}

#if PIPIT_NKEYS
const unsigned char* bytes_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* bytes_of(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

// On the first call, libsodium selects its fastest implementations.
void begin_sodium() { [[maybe_unused]] const int begun = sodium_init(); }

constexpr std::string_view kBoxVersion = "xkv1";
constexpr size_t kBoxHead = kBoxVersion.size() + crypto_box_NONCEBYTES;
#endif

}  // namespace

bool built() { return PIPIT_NKEYS; }

std::optional<PublicKey> parse_public(std::string_view text) {
  std::array<unsigned char, 35> raw;
  if (text.size() != kPublicSize || !read_text(text, raw) || !is_kind(raw[0])) return std::nullopt;
  PublicKey key{static_cast<Kind>(raw[0]), {}};
  std::copy_n(raw.begin() + 1, key.bytes.size(), key.bytes.begin());
  if (key.kind != Kind::curve && is_weak(key.bytes)) return std::nullopt;
  return key;
}

std::string write_public(const PublicKey& key) {
  std::array<unsigned char, 35> raw;
  raw[0] = static_cast<unsigned char>(key.kind);
  std::ranges::copy(key.bytes, raw.begin() + 1);
  return write_text(raw);
}

bool is_public(std::string_view text, Kind kind) {
  const std::optional<PublicKey> key = parse_public(text);
  return key && key->kind == kind;
}

#if PIPIT_NKEYS

bool verify(const PublicKey& key, std::string_view message, std::string_view signature) {
  begin_sodium();
  return key.kind != Kind::curve && signature.size() == crypto_sign_BYTES &&
         crypto_sign_verify_detached(bytes_of(signature), bytes_of(message), message.size(),
                                     key.bytes.data()) == 0;
}

KeyPair::KeyPair(Kind kind, const Bytes32& seed) : seed_(seed), public_{kind, {}} {
  begin_sodium();
  if (kind == Kind::curve) {
    crypto_scalarmult_base(public_.bytes.data(), seed_.data());
    return;
  }
  std::array<unsigned char, crypto_sign_SECRETKEYBYTES> secret;
  crypto_sign_seed_keypair(public_.bytes.data(), secret.data(), seed_.data());
  sodium_memzero(secret.data(), secret.size());
}

KeyPair::~KeyPair() { sodium_memzero(seed_.data(), seed_.size()); }

std::string KeyPair::sign(std::string_view message) const {
  PIPIT_ASSERT(kind() != Kind::curve);
  // libsodium's secret key is the seed followed by the public key.
  std::array<unsigned char, crypto_sign_SECRETKEYBYTES> secret;
  std::ranges::copy(public_.bytes, std::ranges::copy(seed_, secret.begin()).out);
  std::string signature(crypto_sign_BYTES, '\0');
  crypto_sign_detached(bytes_of(signature), nullptr, bytes_of(message), message.size(),
                       secret.data());
  sodium_memzero(secret.data(), secret.size());
  return signature;
}

std::string KeyPair::seal(std::string_view message, const PublicKey& recipient) const {
  PIPIT_ASSERT(kind() == Kind::curve && recipient.kind == Kind::curve);
  std::string out(kBoxVersion);
  out.resize(kBoxHead + crypto_box_MACBYTES + message.size());
  unsigned char* const nonce = bytes_of(out) + kBoxVersion.size();
  fill_random(nonce, crypto_box_NONCEBYTES);
  // Encryption fails for an invalid recipient key; the result then cannot be opened.
  if (crypto_box_easy(bytes_of(out) + kBoxHead, bytes_of(message), message.size(), nonce,
                      recipient.bytes.data(), seed_.data()) != 0)
    out.clear();
  return out;
}

std::optional<std::string> KeyPair::open(std::string_view sealed, const PublicKey& sender) const {
  if (kind() != Kind::curve || sender.kind != Kind::curve || !sealed.starts_with(kBoxVersion) ||
      sealed.size() < kBoxHead + crypto_box_MACBYTES)
    return std::nullopt;
  const unsigned char* const nonce = bytes_of(sealed) + kBoxVersion.size();
  const std::string_view box = sealed.substr(kBoxHead);
  std::string message(box.size() - crypto_box_MACBYTES, '\0');
  if (crypto_box_open_easy(bytes_of(message), bytes_of(box), box.size(), nonce, sender.bytes.data(),
                           seed_.data()) != 0)
    return std::nullopt;
  return message;
}

#else

bool verify(const PublicKey&, std::string_view, std::string_view) { return false; }
KeyPair::KeyPair(Kind kind, const Bytes32& seed) : seed_(seed), public_{kind, {}} {}
KeyPair::~KeyPair() = default;
std::string KeyPair::sign(std::string_view) const { return {}; }
std::string KeyPair::seal(std::string_view, const PublicKey&) const { return {}; }
std::optional<std::string> KeyPair::open(std::string_view, const PublicKey&) const {
  return std::nullopt;
}

#endif

KeyPair KeyPair::create(Kind kind) {
  PIPIT_ASSERT(built());
  Bytes32 seed;
  fill_random(seed.data(), seed.size());
  return {kind, seed};
}

std::optional<KeyPair> KeyPair::from_seed(std::string_view text) {
  std::array<unsigned char, 36> raw;
  if (!built() || text.size() != kSeedSize || !read_text(text, raw) ||
      (raw[0] & 0xf8U) != kSeedPrefix)
    return std::nullopt;
  const unsigned prefix = (raw[0] & 7U) << 5U | raw[1] >> 3U;
  if (!is_kind(prefix)) return std::nullopt;
  Bytes32 seed;
  std::copy_n(raw.begin() + 2, seed.size(), seed.begin());
  return KeyPair(static_cast<Kind>(prefix), seed);
}

std::string KeyPair::seed() const {
  const unsigned prefix = static_cast<unsigned>(kind());
  std::array<unsigned char, 36> raw;
  raw[0] = static_cast<unsigned char>(kSeedPrefix | prefix >> 5U);
  raw[1] = static_cast<unsigned char>((prefix & 31U) << 3U);
  std::ranges::copy(seed_, raw.begin() + 2);
  return write_text(raw);
}

}  // namespace pipit::nkey

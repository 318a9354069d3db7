#include "server/crypto/identity.h"

#include <bit>
#include <cstddef>

#include "protocol/base64.h"
#include "server/crypto/nkey.h"

namespace pipit {

std::string make_unique_id() {
  constexpr char kLetters[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
  uint8_t bytes[32];
  std::string id;
  while (id.size() < 22) {
    fill_random(bytes, sizeof bytes);
    // 248 is four times 62: every letter is as likely as any other.
    for (const uint8_t byte : bytes)
      if (byte < 248 && id.size() < 22) id += kLetters[byte % 62];
  }
  return id;
}

std::string make_nonce() {
  std::string bytes(11, '\0');
  fill_random(bytes.data(), bytes.size());
  return proto::base64url_encode(bytes);
}

std::string make_server_id() {
  nkey::PublicKey key{nkey::Kind::server, {}};
  fill_random(key.bytes.data(), key.bytes.size());
  return nkey::write_public(key);
}

Random::Random() { fill_random(state_, sizeof state_); }

Random::Random(uint64_t seed) {
  // splitmix64 spreads a small seed over the state.
  for (uint64_t& word : state_) {
    seed += 0x9e3779b97f4a7c15U;
    uint64_t z = seed;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9U;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebU;
    word = z ^ (z >> 31);
  }
}

uint64_t Random::next() {
  const uint64_t result = std::rotl(state_[1] * 5, 7) * 9;
  const uint64_t t = state_[1] << 17;
  state_[2] ^= state_[0];
  state_[3] ^= state_[1];
  state_[1] ^= state_[2];
  state_[0] ^= state_[3];
  state_[2] ^= t;
  state_[3] = std::rotl(state_[3], 45);
  return result;
}

}  // namespace pipit

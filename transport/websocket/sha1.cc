#include "transport/websocket/sha1.h"

#include <sha1.h>

namespace pipit::net {

std::array<uint8_t, 20> sha1(std::string_view bytes) {
  SHA1_CTX context;
  SHA1Init(&context);
  SHA1Update(&context, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  std::array<uint8_t, SHA1_DIGEST_LENGTH> digest{};
  SHA1Final(digest.data(), &context);
  return digest;
}

}  // namespace pipit::net

#include "server/buffers/content_hash.h"

#include <xxhash.h>

namespace pipit {

uint64_t content_hash(std::string_view text, uint64_t seed) {
  return XXH3_64bits_withSeed(text.data(), text.size(), seed);
}

}  // namespace pipit

// The seeds of a randomised test. PIPIT_TEST_FIRST_SEED and PIPIT_TEST_SEEDS override the first one and their number.
#pragma once
#include <doctest/doctest.h>

#include <cstdint>
#include <cstdlib>
#include <functional>
#include <string>

namespace pipit::test {

inline void for_each_seed(uint32_t usual_count, const std::function<void(uint32_t seed)>& play) {
  const auto from_environment = [](const char* name, uint32_t usual) {
    const char* const text = std::getenv(name);  // NOLINT(concurrency-mt-unsafe)
    return text == nullptr ? usual : static_cast<uint32_t>(std::stoul(text));
  };
  const uint32_t first = from_environment("PIPIT_TEST_FIRST_SEED", 1);
  const uint32_t count = from_environment("PIPIT_TEST_SEEDS", usual_count);
  for (uint32_t seed = first; seed < first + count; ++seed) {
    INFO("seed ", seed);
    play(seed);
  }
}

}  // namespace pipit::test

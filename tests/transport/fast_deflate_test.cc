// Proves that zlib reads back what FastDeflate writes, whatever the text, and that it is as small as it has to be.
#include "transport/websocket/fast_deflate.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <bit>
#include <random>
#include <string>
#include <utility>

#include "tests/support/ws_frame.h"

namespace fast_deflate_test {

using pipit::net::FastDeflate;

namespace {

// Literals of 1 to 256 kinds, with copies of what came before of all lengths and distances.
std::string random_text(std::mt19937& random, size_t size) {
  const uint32_t kinds = 1 + random() % (random() % 3 == 0 ? 256 : 12);
  const uint32_t copies = random() % 3, longest = 1 + random() % 700;
  std::string text;
  while (text.size() < size) {
    text += static_cast<char>(random() % kinds);
    if (copies == 0 || random() % (8 * copies) != 0) continue;
    size_t from = random() % text.size();
    for (size_t length = random() % longest; length > 0; --length) text += text[from++];
  }
  text.resize(size);
  return text;
}

std::string deflated(FastDeflate& deflate, std::string_view text, int window_bits = 15) {
  std::string out = "kept";
  deflate.run(text, window_bits, out);
  CHECK(out.starts_with("kept"));
  return out.substr(4);
}

}  // namespace

TEST_CASE("zlib reads back whatever FastDeflate writes") {
  FastDeflate deflate;
  std::mt19937 random(20);
  for (size_t i = 0; i < 1500; ++i) {
    const size_t size = 1 + random() % (i % 100 == 0 ? 200'000 : i % 2 == 0 ? 40 : 3000);
    std::string text = random_text(random, size);
    const int window_bits = static_cast<int>(9 + random() % 7);
    // Texts that are nearly the same follow each other: what was found in one may not hold in the next.
    for (int change = 0; change < 3; ++change) {
      if (pipit::test::inflate_message(deflated(deflate, text, window_bits)) != text) {
        CAPTURE(i);
        CAPTURE(change);
        FAIL("other bytes came back");
      }
      text[random() % size] = text[random() % size];
    }
  }
}

TEST_CASE("texts that are all the same, or all different, stay small") {
  FastDeflate deflate;
  CHECK(deflated(deflate, std::string(1'000'000, 'x')).size() < 8000);
  std::string noise(200'000, '\0');
  std::mt19937 random(1);
  std::generate(noise.begin(), noise.end(), [&] { return static_cast<char>(random()); });
  const std::string stored = deflated(deflate, noise);
  CHECK(stored.size() <= noise.size() + 32);
  CHECK(pipit::test::inflate_message(stored) == noise);
  std::string skewed;  // frequencies of a Fibonacci series need codes longer than allowed
  for (size_t a = 1, b = 1, kind = 0; kind < 22; ++kind, b += std::exchange(a, b))
    skewed.append(a, static_cast<char>('a' + kind));
  std::shuffle(skewed.begin(), skewed.end(), random);
  const std::string packed = deflated(deflate, skewed);
  CHECK(packed.size() < skewed.size() / 2);
  CHECK(pipit::test::inflate_message(packed) == skewed);
}

TEST_CASE("a text of rare bytes, as long as the one before it, gets codes of its own") {
  FastDeflate deflate;
  std::mt19937 random(5);
  std::string usual(50'000, '\0');
  // Each kind half as often as the one before it: the rarest has the longest code.
  std::generate(usual.begin(), usual.end(),
                [&] { return static_cast<char>('a' + std::countr_zero(random() | 1u << 12)); });
  const std::string rare(usual.size(), *std::max_element(usual.begin(), usual.end()));
  CHECK(pipit::test::inflate_message(deflated(deflate, usual)) == usual);
  const std::string packed = deflated(deflate, rare);
  CHECK(packed.size() < 1000);
  CHECK(pipit::test::inflate_message(packed) == rare);
}

TEST_CASE("what lies further back than the window is not referred to") {
  FastDeflate deflate;
  std::mt19937 random(3);
  std::string half(3000, 'a');
  std::generate(half.begin(), half.begin() + 200, [&] { return static_cast<char>(random()); });
  CHECK(deflated(deflate, half + half, 12).size() < 300);
  CHECK(deflated(deflate, half + half, 11).size() > 400);
}

}  // namespace fast_deflate_test

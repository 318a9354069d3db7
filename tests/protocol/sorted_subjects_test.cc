// Proves that a search in sorted subjects finds what a comparison with each of them finds, and skips other branches.
#include "protocol/sorted_subjects.h"

#include <doctest/doctest.h>

#include <array>
#include <cstddef>
#include <functional>
#include <map>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/subject.h"

namespace sorted_subjects_test {

using namespace pipit::proto;

// Some of the tokens sort between a token and that token with a dot, or around the wildcards.
std::string random_subject(std::mt19937& dice) {
  constexpr std::array kTokens = {"a", "a-b", "a/", "ab", "b",       "!",
                                  "+", "?",   "*",  "*a", "\xc3\xa4"};
  std::string subject;
  for (auto left = dice() % 4; left > 0; --left)
    subject.append(kTokens.at(dice() % kTokens.size())).append(".");
  return subject + (dice() % 8 == 0 ? ">" : kTokens.at(dice() % kTokens.size()));
}

TEST_CASE("a search finds exactly the keys that collide with the pattern") {
  for (unsigned seed = 1; seed <= 30; ++seed) {
    std::mt19937 dice(seed);
    std::multimap<std::string, int> keys;
    for (unsigned i = 0; i < seed * 10; ++i) keys.emplace(random_subject(dice), 0);
    for (int i = 0; i < 50; ++i) {
      const std::string pattern = random_subject(dice);
      std::vector<std::string> found, expected;
      for (const auto& [key, value] : keys)
        if (collide(key, pattern)) expected.push_back(key);
      find_colliding(keys, pattern, [&found](const auto& entry) {
        found.push_back(entry.first);
        return false;
      });
      REQUIRE_MESSAGE(found == expected, "seed " << seed << ", pattern " << pattern);
    }
  }
}

TEST_CASE("a search compares few keys outside the branches of its pattern") {
  size_t comparisons = 0;
  const std::function<bool(const std::string&, const std::string&)> less =
      [&comparisons](const std::string& a, const std::string& b) { return ++comparisons, a < b; };
  std::map<std::string, int, std::function<bool(const std::string&, const std::string&)>> keys(
      less);
  for (int i = 0; i < 10'000; ++i)
    keys.emplace("fleet.site" + std::to_string(i % 5) + ".dev" + std::to_string(i / 5) + ".v", 0);
  comparisons = 0;
  size_t found = 0;
  find_colliding(keys, "fleet.*.dev700.>", [&found](const auto&) { return ++found, false; });
  CHECK(found == 5);
  // Without jumps the map compares nothing, and each key is looked at.
  CHECK(comparisons > 0);
  CHECK(comparisons < 500);
}

}  // namespace sorted_subjects_test

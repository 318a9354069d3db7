// FilterIndex finds every owner of a filter that matches a subject, and few others.
#include "jetstream/consumer/filter_index.h"

#include <doctest/doctest.h>

#include <list>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "protocol/subject.h"

namespace filter_index_test {

using Index = pipit::js::FilterIndex<const std::string>;  // each filter is its own owner

std::set<const std::string*> visited(const Index& index, std::string_view subject) {
  std::set<const std::string*> found;
  index.find(subject, [&found](const std::string& owner) {
    found.insert(&owner);
    return false;
  });
  return found;
}

TEST_CASE("every filter that matches is found, while random ones come and go") {
  std::mt19937 random(5);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test repeats exactly
  const auto subject = [&random](std::string_view tokens) {
    std::string text;
    for (size_t i = 0, count = 1 + random() % 4; i < count; ++i)
      text.append(i > 0 ? "." : "").append(1, tokens[random() % tokens.size()]);
    return text;
  };
  Index index;
  std::list<std::string> filters;
  for (int round = 0; round < 2000; ++round) {
    if (const std::string filter = subject("ab**>"); pipit::proto::is_valid_subject(filter))
      index.add(filter, &filters.emplace_back(filter));
    if (filters.size() > 12) {
      index.remove(filters.front(), &filters.front());
      filters.pop_front();
    }
    const std::string literal = subject("aabbc");
    std::set<const std::string*> found = visited(index, literal);
    for (const std::string& filter : filters)
      if (found.erase(&filter) == 0) CHECK_FALSE(pipit::proto::matches(filter, literal));
    CHECK_MESSAGE(found.empty(), "a removed filter was found for ", literal);
  }
}

TEST_CASE("a search among the filters of many devices visits those of one") {
  Index index;
  std::list<std::string> filters;
  for (int device = 0; device < 1000; ++device)
    for (const std::string& filter :
         {"cmd." + std::to_string(device) + ".>", "*." + std::to_string(device) + ".set"})
      index.add(filter, &filters.emplace_back(filter));
  CHECK(visited(index, "cmd.7.set").size() == 2);
  CHECK(visited(index, "lamp.7.set").size() == 1);
  CHECK(visited(index, "cmd.1000.set").empty());
  CHECK(index.find("cmd.7.set", [](const std::string&) { return true; }));
}

TEST_CASE("a filter of very many tokens") {
  std::string filter = "a";
  for (int i = 0; i < 100; ++i) filter += ".a";
  const std::string wide = filter + ".*";
  Index index;
  index.add(wide, &wide);
  CHECK(visited(index, filter + ".b").contains(&wide));
}

}  // namespace filter_index_test

// The index of all streams answers as a look at each of them would.
#include "jetstream/config/standing_streams.h"

#include <doctest/doctest.h>

#include <random>

#include "protocol/subject.h"

namespace standing_streams_test {

using namespace pipit::js;

namespace {

std::shared_ptr<StreamConfig> stream(std::string name, std::vector<std::string> subjects,
                                     int64_t max_bytes = -1) {
  auto config = std::make_shared<StreamConfig>();
  config->name = std::move(name);
  config->subjects = std::move(subjects);
  config->storage = StorageKind::file;
  config->max_bytes = max_bytes;
  return config;
}

bool is_taken(const StandingStreams& streams, std::string_view subject,
              std::string_view except = "") {
  uint64_t compared = 0;
  return streams.is_taken(subject, except, compared);
}

}  // namespace

TEST_CASE("subjects collide as one by one, whatever came and went before") {
  std::mt19937 random(1);
  const auto pick = [&](size_t count) { return random() % count; };
  const auto subject = [&] {
    std::string text;
    for (size_t left = pick(4) == 0 ? pick(12) : pick(3);; --left) {
      constexpr const char* kTokens[] = {"a", "b", "c", "*"};
      if (left == 0) return text + (pick(5) == 0 ? ">" : kTokens[pick(4)]);
      text += kTokens[pick(4)];
      text += '.';
    }
  };
  StandingStreams streams;
  std::map<std::string, std::vector<std::string>> all;
  size_t taken = 0;
  for (int step = 0; step < 20'000; ++step) {
    const std::string name = "S" + std::to_string(pick(6)), asked = subject();
    bool wanted = false;
    for (const auto& [other, subjects] : all)
      for (const std::string& each : subjects)
        wanted = wanted || (other != name && pipit::proto::collide(each, asked));
    taken += wanted;
    INFO(asked);
    REQUIRE(is_taken(streams, asked, name) == wanted);
    if (pick(3) == 0) {
      streams.remove(name);
      all.erase(name);
    } else if (!wanted) {
      all[name] = {asked, subject()};
      streams.put(stream(name, all[name]));
    }
    REQUIRE(streams.count() == all.size());
  }
  CHECK(taken > 1000);
  CHECK(taken < 19'000);
}

TEST_CASE("among ten thousand streams a few are looked at") {
  StandingStreams streams;
  for (int i = 0; i < 10'000; ++i) {
    const std::string name = "s" + std::to_string(i);
    streams.put(stream(name, {"x." + name + ".>"}));
  }
  uint64_t compared = 0;
  CHECK_FALSE(streams.is_taken("x.new.>", "", compared));
  CHECK(streams.is_taken("x.s77.*", "", compared));
  CHECK(streams.is_taken("x.>", "", compared));
  CHECK(streams.takers("x.s77.*").size() == 1);
  CHECK(streams.takers("x.>").size() == streams.count());
  CHECK(compared < 20);
}

TEST_CASE("reservations follow changes") {
  StandingStreams streams;
  streams.put(stream("S", {"s"}, 100));
  streams.put(stream("T", {"t"}, 20));
  streams.put(stream("U", {"u"}));
  CHECK(streams.reserved(StorageKind::file) == 120);
  CHECK(streams.reserved(StorageKind::memory) == 0);
  streams.put(stream("S", {"s"}, 1));
  CHECK(streams.reserved(StorageKind::file) == 21);
  streams.remove("T");
  streams.remove("T");
  CHECK(streams.reserved(StorageKind::file) == 1);
  CHECK(streams.find("T") == nullptr);
  CHECK(streams.find("S")->max_bytes == 1);
}

}  // namespace standing_streams_test

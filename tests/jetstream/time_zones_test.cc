// Zones by name: each is read again after a minute, none by a path, and UTC is there without a file.
#include "jetstream/schedule/time_zones.h"

#include <doctest/doctest.h>

#include <optional>
#include <string>
#include <vector>

#include "tests/jetstream/zones.h"

namespace time_zones_test {

namespace {

using namespace pipit::js;

using pipit::proto::TimeZone;

constexpr int64_t kSecondNs = 1'000'000'000;

TEST_CASE("a zone is read once a minute, and one that is not there each time") {
  std::vector<std::string> read;
  TimeZones zones([&](std::string_view name) {
    read.emplace_back(name);
    return TimeZone::parse(name == "Europe/Berlin" ? zones::tzif(3600, {}, zones::kBerlin)
                                                   : std::string());
  });
  const TimeZone* const berlin = zones.find("Europe/Berlin", 0);
  REQUIRE(berlin != nullptr);
  CHECK(berlin->at(1'795'000'000).utc_offset_s == 3600);
  CHECK(zones.find("Europe/Berlin", 59 * kSecondNs) != nullptr);
  CHECK(zones.find("Nowhere/Else", 0) == nullptr);
  CHECK(zones.find("Nowhere/Else", 0) == nullptr);
  CHECK(read == std::vector<std::string>{"Europe/Berlin", "Nowhere/Else", "Nowhere/Else"});
}

TEST_CASE(
    "a new version of a zone's file counts a minute later, and a missing one changes nothing") {
  std::optional<TimeZone> file = TimeZone::of_rules("CET-1");
  TimeZones zones([&](std::string_view) { return file; });
  const auto offset = [&](int64_t now_s) {
    const TimeZone* const zone = zones.find("Europe/Berlin", now_s * kSecondNs);
    return zone == nullptr ? -1 : zone->at(0).utc_offset_s;
  };
  CHECK(offset(1000) == 3600);
  file = TimeZone::of_rules("EET-2");
  CHECK(offset(1059) == 3600);
  CHECK(offset(1060) == 7200);
  file.reset();
  CHECK(offset(1200) == 7200);
  file = TimeZone::of_rules("CET-1");
  CHECK(offset(1260) == 3600);
  file = TimeZone::of_rules("EET-2");
  CHECK(offset(900) == 7200);  // the clock was set back
}

TEST_CASE("UTC asks for no file, and no path is a name") {
  bool asked = false;
  TimeZones zones([&](std::string_view) {
    asked = true;
    return std::optional<TimeZone>();
  });
  REQUIRE(zones.find("UTC", 0) != nullptr);
  CHECK(zones.find("UTC", 0)->at(0).utc_offset_s == 0);
  for (const char* path : {"", "../zoneinfo/UTC", "/etc/localtime", "Europe/", "a/../b"})
    CHECK_MESSAGE(zones.find(path, 0) == nullptr, path);
  CHECK(!asked);
}

}  // namespace

}  // namespace time_zones_test

// The zone "Local" follows TZ in all the forms that the C library takes, and is UTC where nothing is known.
#include "server/files/system_time_zone.h"

#include <doctest/doctest.h>

#include <string>

#include "tests/jetstream/zones.h"
#include "tests/support/temp_dir.h"

namespace system_time_zone_test {

using namespace pipit;

constexpr int64_t kWinter = 1'795'000'000, kSummer = 1'784'000'000;  // 2026-11-18, 2026-07-14

int32_t offset(const char* variable, const std::string& localtime, int64_t when = kWinter) {
  return local_time_zone(variable, localtime).at(when).utc_offset_s;
}

TEST_CASE("TZ decides about the zone of the process, and without it /etc/localtime") {
  const test::TempDir dir;
  const std::string berlin = dir.write("berlin", js::zones::tzif(3600, {}, js::zones::kBerlin));
  const std::string missing = dir.path().string() + "/missing";
  CHECK(offset(nullptr, berlin, kSummer) == 7200);
  CHECK(offset(nullptr, missing) == 0);
  CHECK(offset("", berlin) == 0);
  CHECK(offset("JST-9", berlin) == 9 * 3600);
  CHECK(offset("CET-1CEST,M3.5.0,M10.5.0/3", missing) == 3600);
  CHECK(offset("CET-1CEST,M3.5.0,M10.5.0/3", missing, kSummer) == 7200);
  CHECK(offset(berlin.c_str(), missing) == 3600);
  CHECK(offset((":" + berlin).c_str(), missing) == 3600);
  for (const char* unknown : {"Nowhere/Else", ":", "/no/such/file", "../UTC", "UTC", "12"})
    CHECK_MESSAGE(offset(unknown, berlin) == 0, unknown);
}

TEST_CASE("UTC and Local are there on a system without a database of time zones") {
  CHECK(system_time_zone("UTC").has_value());
  CHECK(system_time_zone("Local").has_value());
  CHECK_FALSE(system_time_zone("Nowhere/Else").has_value());
  CHECK_FALSE(system_time_zone("../zoneinfo/UTC").has_value());
}

}  // namespace system_time_zone_test

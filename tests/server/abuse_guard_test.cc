// Proves how long a rate makes a publisher wait, whom failed logins keep out and for how long, and whose
// word on an address counts.
#include "server/auth/abuse_guard.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>

#include "server/accounts/abuse_address.h"

namespace abuse_guard_test {

using namespace pipit;

namespace {

IpAddress network(std::string_view text) { return IpAddress::parse(text).value().network(); }

}  // namespace

TEST_CASE("a bucket holds one second's worth, and tells the debt") {
  RateLimits limits{10, 0};
  RateBucket bucket;
  int64_t now = 100 * kNsPerSecond;
  for (int i = 0; i < 10; ++i) CHECK(bucket.take(limits, 0, now) == 0);
  CHECK(bucket.take(limits, 0, now) == kNsPerSecond / 10);
  now += kNsPerSecond / 10;
  CHECK(bucket.take(limits, 0, now) == kNsPerSecond / 10);
  now += 60 * kNsPerSecond;  // it does not hold a minute's
  for (int i = 0; i < 10; ++i) CHECK(bucket.take(limits, 0, now) == 0);
  CHECK(bucket.take(limits, 0, now) > 0);

  limits = {0, 1000};
  CHECK(bucket.take(limits, 3000, now) == 2 * kNsPerSecond);
  CHECK(RateBucket().take(limits, 1'000'000'000, now) == RateBucket::kMaxDebtNs - kNsPerSecond);
}

TEST_CASE(
    "limits of a user come before those of the WebSocket port, and these before the general ones") {
  Options options;
  options.max_msgs_per_second = 100;
  CHECK(RateLimits::merged({}, options, kNatsTcp) == RateLimits{100, 0});
  CHECK(RateLimits::merged({}, options, kNatsWebsocket) == RateLimits{100, 0});
  options.websocket.max_msgs_per_second = 0;
  options.websocket.max_bytes_per_second = 5000;
  CHECK(RateLimits::merged({}, options, kNatsTcp) == RateLimits{100, 0});
  CHECK(RateLimits::merged({}, options, kNatsWebsocket) == RateLimits{0, 5000});
  User user;
  CHECK(RateLimits::merged(RateLimits::of(user), options, kNatsWebsocket) == RateLimits{0, 5000});
  user.max_msgs_per_second = 7;
  user.max_bytes_per_second = 0;
  CHECK(RateLimits::merged(RateLimits::of(user), options, kNatsWebsocket) == RateLimits{7, 0});
  CHECK(RateLimits::merged(RateLimits::of(user), options, kNatsTcp) == RateLimits{7, 0});
}

TEST_CASE("an address that fails to log in has to wait, and is forgotten then") {
  MemoryLedger ledger(0);
  AbuseGuard guard(ledger);
  const IpAddress one = network("2001:db8::1"), same = network("2001:db8::ffff:1"),
                  other = network("2001:db8:0:1::1");
  int64_t now = 100 * kNsPerSecond;
  for (int i = 0; i < 3; ++i) {
    CHECK_FALSE(guard.blocked(one, 3, now));
    guard.login_failed(one, 3, now);
  }
  CHECK(guard.blocked(same, 3, now));
  CHECK_FALSE(guard.blocked(other, 3, now));
  for (int i = 0; i < 100; ++i) guard.login_failed(one, 3, now);  // they were under way
  now += 20 * kNsPerSecond;
  CHECK_FALSE(guard.blocked(one, 3, now));
  guard.login_failed(one, 3, now);
  CHECK(guard.blocked(one, 3, now));
  now += 60 * kNsPerSecond;
  guard.login_failed(other, 3, now);
  CHECK(guard.addresses() == 1);
  CHECK(guard.enter(other) == 1);
  CHECK(guard.enter(other) == 2);
  guard.leave(other);
  guard.leave(other);
  CHECK(guard.enter(one) == 1);
  guard.leave(one);
  CHECK(guard.addresses() == 1);
}

TEST_CASE("more addresses than there is room for push out the oldest") {
  MemoryLedger ledger(0);
  AbuseGuard guard(ledger);
  IpAddress address = IpAddress::parse("10.0.0.0").value();
  for (size_t i = 0; i < AbuseGuard::kMaxIdle + 10; ++i) {
    address.bytes[13] = static_cast<uint8_t>(i >> 16U);
    address.bytes[14] = static_cast<uint8_t>(i >> 8U);
    address.bytes[15] = static_cast<uint8_t>(i);
    guard.login_failed(address, 1, 1);
  }
  CHECK(guard.addresses() == AbuseGuard::kMaxIdle);
  CHECK(guard.blocked(address, 1, 1));
  CHECK_FALSE(guard.blocked(network("10.0.0.0"), 1, 1));
}

TEST_CASE("limits that are met are told once a second") {
  MemoryLedger ledger(0);
  AbuseGuard guard(ledger);
  constexpr auto kRate = AbuseGuard::Limit::rate;
  CHECK(guard.count(kRate, 1) == 1);
  CHECK(guard.count(kRate, 2) == 0);
  CHECK(guard.count(kRate, 3) == 0);
  CHECK(guard.count(kRate, 2 * kNsPerSecond) == 3);
  CHECK(guard.counted(kRate) == 4);
}

TEST_CASE("blocks of addresses") {
  const auto in = [](std::string_view block, std::string_view address) {
    return IpBlock::parse(block).value().contains(IpAddress::parse(address).value());
  };
  CHECK(in("10.0.0.0/8", "10.255.0.1"));
  CHECK_FALSE(in("10.0.0.0/8", "11.0.0.1"));
  CHECK(in("192.0.2.128/25", "192.0.2.200"));
  CHECK_FALSE(in("192.0.2.128/25", "192.0.2.100"));
  CHECK(in("::ffff:10.0.0.1", "10.0.0.1"));
  CHECK(in("fd00::/8", "fdff::1"));
  CHECK_FALSE(in("0.0.0.0/0", "::1"));
  CHECK(in("::/0", "10.0.0.1"));
  for (const char* text :
       {"", "/8", "10.0.0.0/33", "10.0.0.0/", "10.0.0.0/-1", "10.0.0/8", "::/129", "localhost"})
    CHECK_FALSE(IpBlock::parse(text).has_value());
}

TEST_CASE("of X-Forwarded-For only what trusted proxies have added counts") {
  const TrustedProxies proxies({"10.0.0.0/8", "::1"});
  CHECK(proxies.client_of("192.0.2.1") == "192.0.2.1");
  CHECK(proxies.client_of("1.2.3.4, 192.0.2.1 ,10.1.1.1") == "192.0.2.1");
  CHECK(proxies.client_of("1.2.3.4,2001:db8::1") == "2001:db8::1");
  CHECK(proxies.client_of("1.2.3.4, 192.0.2.1:4711, 10.1.1.1:80") == "192.0.2.1");
  CHECK(proxies.client_of("1.2.3.4, [2001:db8::1]:4711") == "2001:db8::1");
  for (const char* text :
       {"", "10.1.1.1", "192.0.2.1, unknown", "192.0.2.1,", "nonsense", "[", "[]:1", ":1"})
    CHECK(proxies.client_of(text).empty());
}

TEST_CASE("rates of users without a client are charged to the ledger, and bounded") {
  constexpr uint64_t kLimit = 32 << 20, kRounding = 4096;
  MemoryLedger ledger(kLimit);
  AbuseGuard guard(ledger);
  const auto charged = [&ledger] { return ledger.bytes_of(MemoryKind::connections); };
  const std::shared_ptr<RateBucket> connected = guard.bucket_of("ann", 0);
  uint64_t most = 0;
  for (int i = 0; i < 5000; ++i) {
    guard.bucket_of(std::to_string(i), 0)->take({1, 0}, 0, 0);
    guard.count_history(std::to_string(i), {1, 0}, {1, 1, 50}, 50, 5000, 0);
    most = std::max(most, charged());
  }
  CHECK(most >= kLimit / 256);
  CHECK(most <= kLimit / 128 + kRounding);
  // Those that owe nothing are forgotten first.
  for (int64_t i = 60; i < 5000; ++i)
    guard.bucket_of("later" + std::to_string(i), i * kNsPerSecond)
        ->take({1, 0}, 0, i * kNsPerSecond);
  CHECK(charged() < kLimit / 256);
  CHECK(guard.bucket_of("ann", 5000 * kNsPerSecond) == connected);
}

TEST_CASE("only history that is read again counts") {
  constexpr size_t kMany = 120'000;  // the minimum allowance
  constexpr int64_t kPeriodNs = HistoryAllowance::kPeriodNs;
  const RateLimits limits{10, 0};
  HistoryAllowance allowance;
  allowance.count(limits, {1, 1000, 99'999}, 99'000, 0, 0);
  CHECK(allowance.wait_ns({1, 2000, 2050}, 1) == 0);
  HistoryAllowance of_higher_rate = allowance;
  of_higher_rate.count({20'000, 0}, {1, 2000, 19'999}, 3 * kMany, 0, 1);
  CHECK(of_higher_rate.wait_ns({1, 2000, 2050}, 2) == 0);
  allowance.count(limits, {1, 2000, 19'999}, 3 * kMany, 0, 1);
  CHECK(allowance.wait_ns({1, 2000, 2050}, 2) == kPeriodNs - 2);
  for (const HistoryRange& fresh :
       {HistoryRange{1, 950, 999}, {1, 100'000, 100'050}, {2, 2000, 2050}})
    CHECK(allowance.wait_ns(fresh, 2) == 0);
  // Ever new subjects are no way around it.
  for (uint64_t subject = 2; subject <= HistoryAllowance::kMaxRanges; ++subject)
    allowance.count(limits, {subject, 1, 1}, 1, 0, 2);
  CHECK(allowance.wait_ns({0, 1, 1}, 2) > 0);
  CHECK(allowance.wait_ns({1, 2000, 2050}, kPeriodNs) == 0);
  allowance.count(limits, {1, 2000, 2050}, 51, 0, kPeriodNs);
  CHECK(allowance.wait_ns({1, 2000, 2050}, kPeriodNs + 1) == 0);
}

TEST_CASE("beyond the allowance a page gets its rooms evenly, also across periods") {
  constexpr int64_t kRoomNs = kNsPerSecond / 4;  // 1,000 of 120,000 messages in 30 s
  HistoryAllowance allowance;
  int64_t now_ns = kNsPerSecond;
  const auto reload = [&] {
    int64_t longest_ns = 0;
    for (uint64_t room = 0; room < 30; ++room) {
      const int64_t wait_ns = allowance.wait_ns({room, 1, 1000}, now_ns);
      longest_ns = std::max(longest_ns, wait_ns);
      allowance.count({100, 0}, {room, 1, 1000}, 1000, 100'000, now_ns += wait_ns);
    }
    return longest_ns;
  };
  for (int i = 0; i < 5; ++i) CHECK(reload() == 0);
  CHECK(reload() == kRoomNs);
  CHECK(now_ns == kNsPerSecond + 29 * kRoomNs);
  for (int i = 0; i < 20; ++i) CHECK(reload() <= kRoomNs);
  CHECK(now_ns > 4 * HistoryAllowance::kPeriodNs);
  now_ns += 2 * HistoryAllowance::kPeriodNs;
  CHECK_FALSE(allowance.is_in_use(now_ns));
}

TEST_CASE("with each kind of rate, a dashboard reloads nine times before it has to wait") {
  constexpr size_t kReadings = 14'400;
  for (const RateLimits& limits :
       {RateLimits{200, 0}, RateLimits{0, 100'000}, RateLimits{200, 100'000}}) {
    HistoryAllowance allowance;
    int loads = 0;
    for (; loads < 100 && allowance.wait_ns({1, 1, kReadings}, 1) == 0; ++loads)
      allowance.count(limits, {1, 1, kReadings}, kReadings, kReadings * 500, 1);
    CHECK(loads == 10);
  }
}

}  // namespace abuse_guard_test

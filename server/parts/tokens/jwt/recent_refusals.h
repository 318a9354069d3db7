// RecentRefusals caches failed account lookups, so that a repeated lookup gets the same error
// without another request. Any thread.
#pragma once
#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "pipit/result.h"

namespace pipit::jwt {

class RecentRefusals {
 public:
  using Clock = std::chrono::steady_clock;
  // A newly published account is found after at most this time.
  static constexpr std::chrono::seconds kLasts{5};
  static constexpr size_t kMax = 10'000;

  std::optional<Error> find(const std::string& account, Clock::time_point now = Clock::now());
  void add(const std::string& account, Error why, Clock::time_point now = Clock::now());
  void forget(const std::string& account);

 private:
  struct Refusal {
    Error why;
    Clock::time_point until;
  };
  std::mutex mutex_;
  std::map<std::string, Refusal> all_;
};

}  // namespace pipit::jwt

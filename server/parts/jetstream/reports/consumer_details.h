// ConsumerDetails: the progress of all consumers, collected by ask_consumers() for /jsz and /metrics.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "jetstream/manager.h"

namespace pipit {

struct ConsumerDetails {
  std::map<std::string, js::Manager::ConsumerSurvey, std::less<>> of_accounts;
  // The number of subjects of each stream, by account. Counting them may read many files, which a reactor
  // must not do.
  using Subjects = std::map<std::string, uint64_t, std::less<>>;
  std::map<std::string, Subjects, std::less<>> subjects;

  // The memory that it takes, roughly.
  size_t bytes() const {
    constexpr size_t kEntryBytes = 96;
    size_t sum = 0;
    for (const auto& [account, streams] : subjects) sum += streams.size() * kEntryBytes;
    for (const auto& [account, survey] : of_accounts)
      for (const auto& [stream, states] : survey)
        sum += kEntryBytes + states.capacity() * sizeof(js::ConsumerState);
    return sum;
  }
};

}  // namespace pipit

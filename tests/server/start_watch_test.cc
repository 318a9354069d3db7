// A start of JetStream that takes long says how far it is, and is silent once it has ended.
#include "server/parts/jetstream/setup/start_watch.h"

#include <doctest/doctest.h>

#include <condition_variable>
#include <mutex>
#include <string>
#include <vector>

namespace start_watch_test {

using namespace pipit;

TEST_CASE("a long start says how many of its streams are open") {
  std::mutex mutex;
  std::condition_variable said;
  std::vector<std::string> lines;
  const auto streams = std::make_shared<js::RecoveryCount>();
  const auto wait_for = [&](const std::string& text) {
    std::unique_lock lock(mutex);
    return said.wait_for(lock, std::chrono::seconds(60),
                         [&] { return !lines.empty() && lines.back().ends_with(text); });
  };
  {
    const StartWatch watch(
        streams,
        [&](const std::string& line) {
          const std::lock_guard lock(mutex);
          lines.push_back(line);
          said.notify_all();
        },
        std::chrono::milliseconds(1));
    CHECK(wait_for(": reading the store"));
    streams->opened = 3;
    streams->streams = 40;
    CHECK(wait_for(": 3 of 40 streams are open"));
  }
  CHECK(lines.front().starts_with("JetStream is still starting after "));
  const size_t told = lines.size();
  std::unique_lock lock(mutex);
  CHECK_FALSE(
      said.wait_for(lock, std::chrono::milliseconds(20), [&] { return lines.size() > told; }));
}

}  // namespace start_watch_test

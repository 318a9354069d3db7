// A server with streams, and clients of it, for tests of the typed calls.
#pragma once
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "tests/server/client_world.h"
#include "tests/support/temp_dir.h"

namespace pipit::test {

struct StreamsWorld {
  explicit StreamsWorld(uint32_t reactors = 2, Options options = local_options())
      : world(reactors, with_streams(std::move(options))) {}
  Options with_streams(Options options) const {
    options.jetstream.enabled = true;
    options.jetstream.sync_always = false;
    options.jetstream.store_dir = folder.path().string();
    return options;
  }
  std::unique_ptr<Client> client() { return world.client(); }

  const TempDir folder;
  ThreadsWorld world;
};

template <class T>
T good(Result<T> result) {
  REQUIRE_MESSAGE(result.ok(), result.error().where << ": " << result.error().text);
  return std::move(result).value();
}
inline void good(const Result<void>& result) {
  REQUIRE_MESSAGE(result.ok(), result.error().where << ": " << result.error().text);
}

inline StreamConfig stream_of(std::string name, std::vector<std::string> subjects) {
  StreamConfig config;
  config.name = std::move(name);
  config.subjects = std::move(subjects);
  return config;
}
inline ConsumerConfig consumer_of(std::string name) {
  ConsumerConfig config;
  config.name = std::move(name);
  return config;
}

// Publishes "0", "1", ... and returns once all are stored.
inline void publish_numbers(Client& client, std::string_view subject, size_t count) {
  JetStream js(client, kLong);
  Tally stored;
  for (size_t n = 0; n < count; ++n) {
    const auto sent = js.publish(subject, std::to_string(n), {}, [&](const Result<PubAck>& ack) {
      if (ack.ok()) stored.add();
    });
    if (sent.ok()) continue;
    REQUIRE(sent.error().code == Errc::slow_consumer);
    good(client.flush(kLong));
    --n;
  }
  REQUIRE(stored.reaches(count));
}

}  // namespace pipit::test

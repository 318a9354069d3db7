// Whatever a client of HTTP sends, to a whole reactor in memory: no crash, no leak, and nothing stays of it. The first
// byte says how the rest is cut into reads, whether the client reads answers, and whether there are limits and a login.
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "tests/fuzz/require.h"
#include "tests/websocket/http_world.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 1 || size > 128 * 1024) return 0;
  const uint8_t how = data[0];
  std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  pipit::Options options;
  options.max_payload = 4096;
  options.max_pending = 64 * 1024;
  if ((how & 0x40) != 0) options.authorization.token = "t";
  if ((how & 0x20) != 0) {
    options.trusted_proxies = {"127.0.0.1"};
    options.max_connections_per_address = 1;
    options.max_msgs_per_second = 2;
  }
  pipit::test::HttpWorld world(std::move(options));
  const auto line = world.connect("");
  if ((how & 0x80) != 0) line->pipe.allow(100);
  const size_t step = (how & 0x1f) == 0 ? bytes.size() : how & 0x1fU;
  while (!bytes.empty() && !line->pipe.closed()) {
    const std::string_view piece = bytes.substr(0, step);
    bytes.remove_prefix(piece.size());
    line->pipe.feed(piece);
    world.pass(10 * pipit::kNsPerMs);
  }
  require(line->pipe.written().empty() || line->pipe.written().starts_with("HTTP/1.1 "));
  for (int i = 0; i < 20; ++i) world.pass(pipit::kNsPerSecond / 2);
  line->pipe.end();
  // Each request that was read may wait for its reply for two minutes.
  for (size_t i = 0; i < size && !line->pipe.closed(); ++i) world.pass(30 * pipit::kNsPerSecond);
  for (int i = 0; i < 4; ++i) world.pass(30 * pipit::kNsPerSecond);
  require(line->pipe.closed());
  require(world.reactor.connection_count() == 0);
  require(world.broker.accounts.subscriptions() == 0);
  require(world.logins.abuse.addresses() == 0);
  return 0;
}

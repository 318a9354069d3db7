// Proves that pipit::connect() reaches the Unix sockets of a server.
#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <string>

#include "pipit_config.h"
#include "server/client/remote/server_pool.h"
#include "tests/server/connect_world.h"
#if PIPIT_TLS
#include "tests/support/tls_client.h"
#endif

namespace pipit::test {
namespace {

struct UnixWorld {
  UnixWorld() {
    options.dont_listen = true;
    options.authorization.timeout_ns = std::chrono::nanoseconds(kPatience).count();
    options.listeners = {{.unix_path = path}};
  }

  const TempDir folder;
  const std::string path = (folder.path() / "n").string(), url = "unix://" + path;
  Options options = local_options();
};

}  // namespace

TEST_CASE("a Unix socket: a client exchanges messages, and reconnects after a restart") {
  UnixWorld world;
  std::string url = world.url;
  SUBCASE("NATS") {}
#if PIPIT_WEBSOCKET
  SUBCASE("WebSocket") {
    world.options.listeners[0].protocol = ListenerOptions::Protocol::websocket;
    url = "ws+" + url;
  }
#endif
  auto server = started(world.options);
  Observed client;
  client.options.max_reconnects = -1;
  client.connect(url);
  CHECK(client->status().url == url);
  client.hears_itself(std::string(900'000, 'x'));

  server.reset();
  CHECK(client.statuses.next().state == State::reconnecting);
  server = started(world.options);
  CHECK(client.statuses.next().state == State::connected);
  client.hears_itself();
}

TEST_CASE("a Unix socket: the URL has credentials and an encoded path") {
  UnixWorld world;
  world.options.listeners[0].unix_path += "@1,?";
  world.options.authorization.user = "ann";
  world.options.authorization.password = "se/cret";
  const auto server = started(world.options);
  const std::string path = world.path + "%401%2C%3F";
  Observed client;
  client.connect("unix://ann:se%2Fcret@" + path);
  client.hears_itself();
  CHECK_FALSE(contains(client->status().url, "cret"));
  const auto refused = pipit::connect("unix://ann:guess@" + path, {.timeout = kPatience});
  REQUIRE(code_in(refused) == Errc::denied);
  CHECK_FALSE(contains(refused.error().text, "guess"));
}

TEST_CASE("a Unix socket: a client tries each one of a list") {
  const UnixWorld world;
  const auto server = started(world.options);
  const std::string missing = world.url + "-missing";
  const auto failed = pipit::connect(missing);
  REQUIRE(code_in(failed) == Errc::io);
  CHECK(contains(failed.error().text, missing + ": No such file"));
  Observed client;
  client.connect(missing + "," + world.url);
  CHECK(client->status().url == world.url);
}

TEST_CASE("a Unix socket: a client ignores the addresses that the server announces") {
  const ConnectOptions options;
  for (const bool is_unix : {false, true}) {
    const auto url = parse_client_url(is_unix ? "unix://n" : "nats://a.invalid", 4222);
    REQUIRE(url.has_value());
    ServerPool pool({url.value_or(LeafUrl())}, options);
    pool.on_announced({"b.invalid:4222"});
    CHECK(pool.shown().size() == (is_unix ? 1U : 2U));
  }
}

TEST_CASE("a Unix socket: an invalid URL is an error that shows no secret") {
  const UnixWorld world;
  const std::string& path = world.path;
  for (const std::string& rest : {std::string(), std::string("ann:secret@"), "ann:se/cret@" + path,
                                  path + "%00", path + "%zz", path + "?x=1", path + "#x"}) {
    CAPTURE(rest);
    const auto refused = pipit::connect("unix://" + rest);
    REQUIRE(code_in(refused) == Errc::invalid_argument);
    CHECK(contains(refused.error().text, "a Unix socket needs a path"));
    CHECK_FALSE(contains(refused.error().text, "cret"));
  }
  const auto refused = pipit::connect(world.url + std::string(200, 'x'));
  REQUIRE(code_in(refused) == Errc::invalid_argument);
  CHECK(contains(refused.error().text, "at most"));
}

#if PIPIT_TLS
TEST_CASE("a Unix socket: TLS") {
  UnixWorld world;
  const Issued authority = issue({.name = "authority"}), own = issue({.issuer = &authority});
  TlsOptions& tls = world.options.listeners[0].tls;
  tls.certificates = {{.cert_file = own.certificate_pem(), .key_file = own.key_pem()}};
  tls.timeout_ns = std::chrono::nanoseconds(kPatience).count();
  const auto server = started(world.options);
  Observed client;
  client.options.tls = {.ca_file = issue({.name = "other"}).certificate_pem(),
                        .timeout_ns = tls.timeout_ns};
  const auto distrusted = pipit::connect(world.url, client.options);
  REQUIRE(code_in(distrusted) == Errc::io);
  CHECK(contains(distrusted.error().text, "certificate"));
  client.options.tls.ca_file = authority.certificate_pem();
  client.connect(world.url);
  client.hears_itself();
}
#endif

}  // namespace pipit::test

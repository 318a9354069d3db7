// Proves that errors found after a configuration was read name the place of the key at fault: of
// keys that contradict each other, of what the start cannot have, of what a reload cannot change;
// and that they name the field alone where a flag or the program has had the last word.
#include "server/config/config_origins.h"

#include <doctest/doctest.h>

#include "pipit/server.h"
#include "server/config/reload_check.h"
#include "server/parts/built_parts.h"
#include "server/process/flags.h"
#include "tests/support/temp_dir.h"
#include "transport/tcp_listener.h"

namespace config_origins_test {

using namespace pipit;

namespace {

Options parsed(const std::string& text) {
  auto options = parse_options(text);
  REQUIRE_MESSAGE(options.ok(), options.error().text);
  return std::move(options).value();
}

// What the start says of these.
std::string refusal(const Options& options) {
  const auto server = Server::create(options);
  REQUIRE_FALSE(server.ok());
  return server.error().text;
}

constexpr const char* kLocal = "listen: \"127.0.0.1:-1\"\n";

}  // namespace

TEST_CASE("the options do not keep the memory of the reader's notes") {
  CHECK(parsed(kLocal).origins->noted.capacity() == 0);
}

TEST_CASE("of keys that contradict each other one is blamed, and the other's place named") {
  const auto fault = [](const std::string& text) { return refusal(parsed(text)); };
  CHECK(fault("max_payload: 2m\n max_pending: 1m") ==
        "config:1:1: max_payload (2000000) cannot be higher than max_pending (1000000); "
        "see config:2:2");
  CHECK(fault("\nmax_pending: 1k") ==
        "config:2:1: max_payload (1048576) cannot be higher than max_pending (1000)");
  CHECK(fault("lame_duck_grace_period: 200s").starts_with("config:1:1: lame duck grace period"));
  CHECK(fault("http: 1\nhttps: 2\ntls { cert_file: a, key_file: b }") ==
        "config:2:1: set either http or https for monitoring, not both; see config:1:1");
}

TEST_CASE("what cannot stand alone is told where it stands") {
  const auto fault = [](const std::string& text) { return refusal(parsed(text)); };
  CHECK(fault("websocket {\n  port: -1\n}").starts_with("config:2:3: websocket requires TLS"));
  CHECK(fault("\nhttps: 1").starts_with("config:2:1: monitoring: a TLS cert"));
  CHECK(fault("tls {\n cert_file: a, key_file: b\n verify: true\n}")
            .starts_with("config:3:2: tls: 'verify' needs a 'ca_file'"));
  CHECK(fault("client_advertise: \"a:b:c\"").starts_with("config:1:1: cannot advertise"));
  CHECK(fault("ws {\n no_tls: on, port: -1\n advertise: \"a:b:c\" }")
            .starts_with("config:3:2: cannot advertise"));
  CHECK(fault("jetstream {\n domain: a.b\n}").starts_with("config:2:2: invalid domain name"));
}

TEST_CASE("an address that cannot be had is told at its port or its host") {
  net::TcpListener taken;
  REQUIRE(taken.bind("127.0.0.1", -1).ok());
  const std::string port = std::to_string(taken.port());
  const std::string why = "cannot listen on 127.0.0.1:" + port + ": ";
  CHECK(refusal(parsed("host: 127.0.0.1\nport: " + port)).starts_with("config:2:1: " + why));
  CHECK(refusal(parsed("\n listen: \"127.0.0.1:" + port + "\"")).starts_with("config:2:2: " + why));
  CHECK(refusal(parsed(kLocal + ("http: \"127.0.0.1:" + port) + "\""))
            .starts_with("config:2:1: " + why));
  CHECK(refusal(parsed(kLocal + ("ws {\n no_tls: on, host: 127.0.0.1\n port: " + port) + "\n}"))
            .starts_with("config:4:2: " + why));
  CHECK(refusal(parsed("host: 192.0.2.1\nport: -1"))
            .starts_with("config:1:1: cannot listen on 192.0.2.1:"));
}

TEST_CASE("a store directory that cannot be had is told at its key") {
  const test::TempDir dir;
  const std::string file = dir.write("file", "");
  const std::string text = std::string(kLocal) + "jetstream {\n store_dir: \"" + file + "\"\n}";
  CHECK(
      refusal(parsed(text)).starts_with("config:3:2: could not create storage directory " + file));
}

TEST_CASE("what a running server cannot change is told where the new configuration says it") {
  auto server = Server::create(parsed(kLocal + std::string("server_name: a\nmax_payload: 10")));
  REQUIRE(server.ok());
  const auto fault = [&](const std::string& text) {
    const auto reloaded = server.value()->reload(parsed(text));
    REQUIRE_FALSE(reloaded.ok());
    return reloaded.error().text;
  };
  CHECK(fault(kLocal + std::string("\nserver_name: b\nno_header_support: on")) ==
        "config:3:1: a running server cannot change server_name, no_header_support (config:4:1)");
  // It is missing where it stood.
  CHECK(fault(kLocal) == "config:2:1: a running server cannot change server_name");
  CHECK(fault("listen: \"0.0.0.0:1\"\nserver_name: a") ==
        "config:1:1: a running server cannot change host, port");
}

TEST_CASE("what the program or a flag has changed is not the configuration's fault") {
  Options options = parsed("max_payload: 10\nmax_pending: 20\nhttp: 1");
  options.max_payload = 30;
  CHECK(refusal(options) == "config:2:1: max_payload (30) cannot be higher than max_pending (20)");
  options.max_pending = 25;
  CHECK(refusal(options) == "max_payload (30) cannot be higher than max_pending (25)");

  const test::TempDir dir;
  const std::string file =
      dir.write("a.conf", "port: 1\nlog_file: a\ntls { cert_file: c, key_file: k }");
  Options given;
  ProcessOptions process;
  ConfigFaults faults;
  parse_config_file(file, given, process, faults);
  REQUIRE(faults.errors.empty());
  CHECK(place_of(given, given.port) == file + ":1:1: ");
  CHECK(place_of(process, process.log_file) == file + ":2:1: ");
  for (const auto& apply : parse_flags({"-p", "2", "-l", "b", "--tlskey", "l"}).overrides)
    apply(given, process);
  CHECK(place_of(given, given.port).empty());
  CHECK(place_of(process, process.log_file).empty());
  CHECK(place_of(given, given.tls.certificates[0].key_file).empty());
  CHECK(place_of(given, given.tls.certificates[0].cert_file) == file + ":3:7: ");
}

TEST_CASE("a reload names a place only for what a file has changed") {
  const Options was = parsed("port: 4333");
  CHECK(unreloadable(was, parsed("\nport: 5000")) ==
        "config:2:1: a running server cannot change port");
  CHECK(unreloadable(was, parsed("debug: true")) ==
        "config:1:1: a running server cannot change port");
  Options now = was;
  now.port = 5000;
  CHECK(unreloadable(was, now) == "a running server cannot change port");
}

TEST_CASE("without a host, monitoring listens where clients are heard") {
  CHECK(parsed("host: 127.0.0.1\nhttp: \":8222\"").monitor_host() == "127.0.0.1");
  CHECK(parsed("http: \":8222\"").monitor_host().empty());
  CHECK(parsed("listen: \":4222\"").host.empty());
}

TEST_CASE("a place is found by the path of its field, in whatever copy of the options") {
  const Options read = parsed(
      "tls { certs: [ { cert_file: a, key_file: b }\n { cert_file: c, key_file: d } ] }\n"
      "ws { authentication { pass: x } }");
  CHECK(place_of(read, read.tls.certificates[1].cert_file) == "config:2:4: ");
  CHECK(place_of(read, read.websocket.authorization.password) == "config:3:23: ");
  Options copy = read;
  copy.tls.certificates.reserve(100);  // elsewhere in memory
  CHECK(place_of(copy, copy.tls.certificates[1].key_file) == "config:2:18: ");
  copy.tls.certificates.erase(copy.tls.certificates.begin());
  CHECK(place_of(copy, copy.tls.certificates[0].key_file).empty());
  CHECK(place_of(copy, read.port).empty());
}

TEST_CASE("a key of an included file is told in that file") {
  const test::TempDir dir;
  const std::string part = dir.write("part.conf", "\nmax_pending: 10\n");
  const std::string whole = dir.write("whole.conf", "max_payload: 20\ninclude part.conf\n");
  Options options;
  ProcessOptions process;
  ConfigFaults faults;
  parse_config_file(whole, options, process, faults);
  validate(options, faults);
  REQUIRE(faults.errors.size() == 1);
  CHECK(faults.errors[0] ==
        whole + ":1:1: max_payload (20) cannot be higher than max_pending (10); see " + part +
            ":2:1");
}

}  // namespace config_origins_test

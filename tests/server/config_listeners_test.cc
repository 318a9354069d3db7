// Proves what `listeners` sets, that each mistake in it is an error with its place, and what a reload
// may change in it.
#include "server/config/config_listeners.h"

#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "pipit/tls.h"
#include "pipit_config.h"
#include "server/config/config.h"
#include "server/config/reload_check.h"
#include "server/parts/built_parts.h"

namespace config_listeners_test {

using namespace pipit;
using Protocol = ListenerOptions::Protocol;
using Lines = std::vector<std::string>;

namespace {

Options read(std::string_view text, ConfigFaults& faults) {
  Options options;
  ProcessOptions process;
  parse_config_text(text, "f", options, process, faults);
  return options;
}

Options read(std::string_view text) {
  ConfigFaults faults;
  Options options = read(text, faults);
  CHECK(faults.errors == Lines{});
  return options;
}

// All errors, a line each.
std::string errors_of(std::string_view text) {
  ConfigFaults faults;
  const Options options = read(text, faults);
  if (faults.errors.empty()) validate(options, faults);
  return faults.errors.empty() ? "" : faults.result("").error().text;
}

// Each key of `entry` begins a line, the first one line 2.
std::string errors_of_entry(const std::string& entry) {
  return errors_of("listeners: [ {\n" + entry + "\n} ]");
}

}  // namespace

TEST_CASE("listeners: ports and Unix sockets, each with its own TLS and no_auth_user") {
  const Options options = read(R"(listeners: [
    { tls { cert_file: c, key_file: k }, protocol: mqtt, listen: "127.0.0.1:8883", no_auth_user: x }
    { protocol: nats, unix: "/run/a.sock", mode: "0660" }
    { protocol: WebSocket, listen: ":8080" }
    { protocol: leaf, unix: "b.sock", mode: 0600 }
    { protocol: leaf, listen: 7423, tls { cert_file: c, key_file: k, handshake_first: true } } ])");
  const std::vector<TlsCertificate> files = {{"c", "k"}};
  const std::vector<ListenerOptions> expected = {
      {.protocol = Protocol::mqtt,
       .host = "127.0.0.1",
       .port = 8883,
       .tls = {.certificates = files},
       .no_auth_user = "x"},
      {.unix_path = "/run/a.sock", .mode = 0660},
      {.protocol = Protocol::websocket, .port = 8080},
      {.protocol = Protocol::leaf, .unix_path = "b.sock", .mode = 0600},
      {.protocol = Protocol::leaf,
       .port = 7423,
       .tls = {.certificates = files, .handshake_first = TlsFirst::always}}};
  CHECK(options.listeners == expected);
}

TEST_CASE("listeners: each mistake is an error with its place") {
  const std::string protocols = "a listener needs a protocol: nats, websocket, mqtt or leaf";
  CHECK(errors_of("listeners: { protocol: nats }")
            .starts_with("f:1:1: expected an array, found a map"));
  CHECK(errors_of_entry("listen: 1") == "f:1:14: " + protocols);
  CHECK(errors_of_entry("protocol: amqp") == "f:2:1: unknown protocol \"amqp\"; " + protocols);
  CHECK(errors_of_entry("protocol: nats\nport: 1").starts_with("f:3:1: unknown field \"port\""));
  CHECK(errors_of_entry("protocol: nats") ==
        "f:2:1: a listener needs a port (`listen`) or the path of a socket (`unix`)");
  CHECK(errors_of_entry("protocol: nats\nlisten: 1\nunix: a") ==
        "f:4:1: a listener has a port (`listen`) or the path of a socket (`unix`), not both");
  CHECK(errors_of_entry("protocol: nats\nlisten: 1\nmode: \"0660\"") ==
        "f:4:1: only a listener with `unix` has a `mode`");
  for (const std::string mode :
       {"\"0680\"", "\"rw\"", "\"\"", "\"0\"", "\"1777\"", "-1", "true", "[]"})
    CHECK_MESSAGE(errors_of_entry("protocol: nats\nunix: a\nmode: " + mode)
                      .starts_with("f:4:1: the mode of a Unix socket is an octal number"),
                  mode);
  CHECK(errors_of_entry("protocol: nats\nunix: " + std::string(107, 'a')).empty());
  CHECK(errors_of_entry("protocol: nats\nunix: " + std::string(108, 'a')) ==
        "f:3:1: the path of a Unix socket may have at most 107 bytes, this one has 108");
  CHECK(errors_of_entry("protocol: nats\nunix: a\nno_auth_user: x") ==
        "f:4:1: no_auth_user \"x\" is not a configured user");
  CHECK(errors_of_entry("protocol: nats\nunix: a\ntls {}") ==
        "f:4:1: missing 'cert_file' in TLS configuration");
  CHECK(errors_of_entry("protocol: nats\nunix: a\ntls { cert_file: c, key_file: k\nverify: true }")
            .find("f:5:1: tls of a listener: 'verify' needs a 'ca_file'") != std::string::npos);
  CHECK(errors_of_entry("protocol: mqtt\ntls { cert_file: c, key_file: k\nfirst: true }")
            .starts_with("f:4:1: TLS comes first here anyway"));
  CHECK(errors_of("listeners: [ { protocol: leaf, unix: a\nno_auth_user: x } ]\n"
                  "authorization { users: [ { user: x } ] }\n"
                  "leafnodes { authorization { user: l, password: p } }")
            .starts_with("f:2:1: a leaf listener cannot have a no_auth_user"));
  CHECK(errors_of("listeners: [ { protocol: nats, unix: a\nno_auth_user: x } ]\ntrusted_keys: k")
            .find(PIPIT_NKEYS ? "f:2:1: no_auth_user \"x\" cannot be used in operator mode"
                              : "left out") != std::string::npos);
}

TEST_CASE("listeners: an address is used once") {
  CHECK(errors_of("port: 5\nlisteners: [ { protocol: leaf\nlisten: 5 } ]") ==
        "f:3:1: two listeners have the address 0.0.0.0:5; see f:1:1");
  CHECK(errors_of("listeners: [ { protocol: nats\nunix: a }, { protocol: leaf\nunix: a } ]") ==
        "f:3:1: two listeners have the address \"a\"; see f:2:1");
  CHECK(errors_of("listeners: [ { protocol: nats, listen: -1 }, { protocol: nats, listen: -1 }\n"
                  "{ protocol: nats, listen: \"127.0.0.1:5\" }\n"
                  "{ protocol: nats, listen: \"[::1]:5\" } ]")
            .empty());
}

TEST_CASE("listeners: options of a program get the same checks") {
  const auto errors = [](const std::vector<ListenerOptions>& listeners) {
    ConfigFaults faults;
    validate(Options{.listeners = listeners}, faults);
    return faults.errors;
  };
  CHECK(errors({{.port = 65536}}) == Lines{"the port of a listener must be between -1 and 65535"});
  CHECK(errors({{.unix_path = std::string("a\0b", 3)}}) ==
        Lines{"the path of a Unix socket cannot contain a zero byte"});
  CHECK(errors({{.unix_path = "a", .mode = 660}}).size() == 1);
  CHECK(errors(std::vector(kMaxListeners, ListenerOptions{.port = -1})).empty());
  CHECK(errors(std::vector(kMaxListeners + 1, ListenerOptions{.port = -1})) ==
        Lines{"there are at most 128 listeners"});
}

TEST_CASE("listeners: a protocol is in use without a port in its block") {
  const Options options = read("listeners: [ { protocol: mqtt, listen: 1 } ]");
  CHECK(serves(options, Protocol::nats));
  CHECK(serves(options, Protocol::mqtt));
  CHECK(!serves(options, Protocol::websocket));
  CHECK(!serves(options, Protocol::leaf));
  CHECK(serves(read("leafnodes { port: 1 }"), Protocol::leaf));
  CHECK(errors_of("mqtt { js_domain: far }").empty());
  CHECK(errors_of("mqtt { js_domain: far }, listeners: [ { protocol: mqtt, listen: 1 } ]")
            .find("f:1:8: mqtt: js_domain") != std::string::npos);
  CHECK(errors_of_entry("protocol: mqtt\nlisten: 1") ==
        (PIPIT_MQTT ? "" : "f:2:1: mqtt is left out of this build"));
  CHECK(errors_of_entry("protocol: websocket\nlisten: 1") ==
        (PIPIT_WEBSOCKET ? "" : "f:2:1: websocket is left out of this build"));
}

TEST_CASE("listeners: a second mqtt or websocket block gets a warning that names them") {
  ConfigFaults faults;
  const Options options =
      read("mqtt { port: 1 }\nwebsocket { port: 2 }\nmqtt { port: 3 }\nws { port: 4 }", faults);
  CHECK(options.mqtt.port == 3);
  const std::string advice = "; for a further port use `listeners`";
  CHECK(faults.notices == Lines{"f:3:1: this mqtt block overrides the one at f:1:1" + advice,
                                "f:4:1: this websocket block overrides the one at f:2:1" + advice});
  CHECK(faults.warnings.empty());
}

TEST_CASE("listeners: a reload changes only the values of TLS and no_auth_user") {
  const auto after = [](const std::string& entries) {
    return unreloadable(
        read("listeners: [ { protocol: nats, unix: a, tls { cert_file: c, key_file: k } } ]"),
        read("listeners: [ " + entries + " ]"));
  };
  const std::string tls = "tls { cert_file: d, key_file: l, timeout: 5 }";
  CHECK(after("{ protocol: nats, unix: a, no_auth_user: x, " + tls + " }").empty());
  const auto refusal = [](int column, const std::string& key) {
    return "f:1:" + std::to_string(column) + ": a running server cannot change listeners" + key;
  };
  CHECK(after("") == refusal(1, ""));
  CHECK(after("{ protocol: nats, unix: a }") == refusal(41, "[0].tls"));
  CHECK(after("{ protocol: leaf, unix: a, " + tls + " }") == refusal(16, "[0].protocol"));
  CHECK(after("{ protocol: nats, unix: b, " + tls + " }") == refusal(32, "[0].unix"));
  CHECK(after("{ protocol: nats, unix: a, mode: \"0600\", " + tls + " }") ==
        refusal(41, "[0].mode"));
  CHECK(after("{ protocol: nats, unix: a, " + tls + " }, { protocol: nats, unix: b }") ==
        refusal(1, ""));
}

}  // namespace config_listeners_test

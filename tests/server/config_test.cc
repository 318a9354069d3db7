// Proves what the keys of a configuration file set, that invalid and unsupported settings are reported,
// and that contradictions between fields are found.
#include "server/config/config.h"

#include <doctest/doctest.h>

#include "server/crypto/nkey.h"
#include "server/parts/built_parts.h"
#include "tests/server/jwt_samples.h"
#include "tests/support/temp_dir.h"

namespace config_test {

using namespace pipit;

namespace {

struct Read {
  Options options;
  ProcessOptions process;
  ConfigFaults faults;
};

Read read(std::string_view text) {
  Read r;
  parse_config_text(text, "f", r.options, r.process, r.faults);
  return r;
}

Read good(std::string_view text) {
  Read r = read(text);
  if (r.faults.errors.empty()) validate(r.options, r.faults);
  CHECK_MESSAGE(r.faults.errors.empty(), r.faults.errors[0]);
  CHECK_MESSAGE(r.faults.warnings.empty(), r.faults.warnings[0]);
  return r;
}

// The one error of it.
std::string error_of(std::string_view text) {
  Read r = read(text);
  if (r.faults.errors.empty()) validate(r.options, r.faults);
  CHECK(r.faults.warnings.empty());
  return r.faults.errors.size() == 1 ? r.faults.errors[0]
                                     : std::to_string(r.faults.errors.size()) + " errors";
}

std::string warning_of(std::string_view text) {
  Read r = read(text);
  CHECK(r.faults.errors.empty());
  return r.faults.warnings.size() == 1 ? r.faults.warnings[0]
                                       : std::to_string(r.faults.warnings.size()) + " warnings";
}

using Strings = std::vector<std::string>;

}  // namespace

TEST_CASE("where a server listens: host and port apart or together") {
  CHECK(good("port: 4333").options.port == 4333);
  CHECK(good("port: -1").options.port == -1);
  CHECK(good("host: h").options.host == "h");
  CHECK(good("net: h").options.host == "h");
  const Options o = good("listen: 127.0.0.1:4333").options;
  CHECK(o.host == "127.0.0.1");
  CHECK(o.port == 4333);
  CHECK(good("listen: 4333").options.port == 4333);
  CHECK(good("listen: 4333").options.host.empty());
  CHECK(good("listen: \"[::1]:4333\"").options.host == "::1");
  CHECK(good("listen: \":4333\"").options.port == 4333);
  CHECK(good("http: localhost:8222").options.http_host == "localhost");
  for (const char* key : {"http_port", "monitor_port", "http"})
    CHECK(good(std::string(key) + ": 8222").options.http_port == 8222);
  CHECK(good("http_base_path: /nats").options.http_base_path == "/nats");
  for (const char* address : {"a:1", "a", ":1", "[::1]:1", "[::1]"})
    CHECK(good("client_advertise: \"" + std::string(address) + "\"").options.client_advertise ==
          address);
  for (const char* bad : {"a:b:c", "a:x", "a:", "a:70000", "::1"}) {
    const std::string said = "cannot advertise \"" + std::string(bad) + "\": expected host:port";
    CHECK(error_of("client_advertise: \"" + std::string(bad) + "\"") == "f:1:1: " + said);
    CHECK(error_of("ws { advertise: \"" + std::string(bad) + "\" }") == "f:1:6: " + said);
  }
  CHECK(error_of("listen: localhost") ==
        "f:1:1: could not parse address \"localhost\": expected host:port");
  for (const char* bad :
       {"\"h:\"", "\"h:x\"", "\"h:70000\"", "\"h:-2\"", "\"4333\"", "true", "70000"})
    CHECK(error_of(std::string("\nlisten: ") + bad).starts_with("f:2:1: "));
}

TEST_CASE("limits, each by every name that it has") {
  CHECK(good("max_payload: 1k").options.max_payload == 1000);
  CHECK(good("max_payload: -1").options.max_payload == -1);
  CHECK(good("max_pending: 64MiB").options.max_pending == 64 * 1024 * 1024);
  CHECK(good("max_control_line: 8kb").options.max_control_line == 8192);
  for (const char* key : {"max_connections", "max_conn"}) {
    CHECK(good(std::string(key) + ": 7").options.max_connections == 7);
    CHECK(good(std::string(key) + ": 0").options.max_connections == 0);
    CHECK(good(std::string(key) + ": -1").options.max_connections == -1);
  }
  for (const char* key : {"max_subscriptions", "max_subs"}) {
    CHECK(good(std::string(key) + ": 7").options.max_subscriptions == 7);
    CHECK(good(std::string(key) + ": -1").options.max_subscriptions == -1);
  }
  for (const char* key : {"max_sub_tokens", "max_subscription_tokens"})
    CHECK(good(std::string(key) + ": 255").options.max_sub_tokens == 255);
  CHECK(good("max_closed_clients: 7").options.max_closed_clients == 7);
  CHECK(good("ping_max: 7").options.ping_max == 7);
  CHECK(good("max_traced_msg_len: 7").options.max_traced_msg_len == 7);
}

TEST_CASE("zero is the default where nats-server says so") {
  const Options standard;
  const Options o = good(
                        "max_payload: 0, max_pending: 0, max_control_line: 0, max_closed_clients: "
                        "0, ping_max: 0\n"
                        "ping_interval: \"0s\", write_deadline: \"0s\"\n")
                        .options;
  CHECK(o.max_payload == standard.max_payload);
  CHECK(o.max_pending == standard.max_pending);
  CHECK(o.max_control_line == standard.max_control_line);
  CHECK(o.max_closed_clients == standard.max_closed_clients);
  CHECK(o.ping_max == standard.ping_max);
  CHECK(o.ping_interval_ns == standard.ping_interval_ns);
  CHECK(o.write_deadline_ns == standard.write_deadline_ns);
}

TEST_CASE("numbers out of their range are refused at their key") {
  for (const char* text :
       {"max_payload: -2", "max_payload: 1g", "max_pending: -1", "max_control_line: -1",
        "max_subscriptions: -2", "max_sub_tokens: 256", "max_sub_tokens: -1",
        "max_closed_clients: -1", "ping_max: -1", "port: 65536", "port: -2", "http_port: 65536",
        "reactors: 0", "reactors: 65", "log_size_limit: -1", "max_traced_msg_len: -1",
        "websocket { port: 65536 }"})
    CHECK(error_of(text).find("must be between") != std::string::npos);
  CHECK(error_of("\n\n  port: 65536") == "f:3:3: must be between -1 and 65535");
}

TEST_CASE("times are durations; bare integers warn where nats-server takes them for seconds") {
  CHECK(good("ping_interval: \"1m30s\"").options.ping_interval_ns == 90 * kNsPerSecond);
  CHECK(good("write_deadline: 2s").options.write_deadline_ns == 2 * kNsPerSecond);
  const Options o = good("lame_duck_duration: \"1m\"\nlame_duck_grace_period: \"0s\"").options;
  CHECK(o.lame_duck_duration_ns == 60 * kNsPerSecond);
  CHECK(o.lame_duck_grace_period_ns == 0);
  CHECK(warning_of("ping_interval: 30") ==
        "f:1:1: an integer of seconds should be converted to a duration");
  CHECK(read("ping_interval: 2m").options.ping_interval_ns == 2'000'000 * kNsPerSecond);
  const std::string unquoted = " without quotes is 2000000 seconds; a duration is \"2m\"";
  for (const char* text : {"ping_interval: 2m", "write_deadline: 2m",
                           "websocket { ping_interval: 2m }", "jetstream { sync_interval: 2m }"})
    CHECK(warning_of(text).ends_with(": 2m" + unquoted));
  for (const char* text :
       {"authorization { timeout: 2m }", "websocket { handshake_timeout: 2m }"}) {
    const std::vector<std::string> notices = read(text).faults.notices;
    REQUIRE(notices.size() == 1);
    CHECK(notices[0].ends_with(": 2m" + unquoted));
  }
  warning_of("write_deadline: 2");
  warning_of("websocket { ping_interval: 2 }");
  CHECK(
      error_of("lame_duck_duration: 2m").starts_with("f:1:1: expected a string, found an integer"));
  CHECK(error_of("lame_duck_duration: 29s") == "f:1:1: must not be less than 30s");
  CHECK(error_of("lame_duck_grace_period: \"-1s\"") == "f:1:1: must not be less than 0s");
  CHECK(error_of("ping_interval: \"2 days\"").starts_with("f:1:1: \"2 days\" is not a duration"));
  CHECK(error_of("ping_interval: \"-1s\"") == "f:1:1: must not be less than 0s");
  CHECK(error_of("ping_interval: 1.5").starts_with("f:1:1: expected a string, found a float"));
}

TEST_CASE("names, tags, metadata and switches") {
  CHECK(good("server_name: \"x\"").options.server_name == "x");
  CHECK(error_of("\nserver_name: \"x y\"") == "f:2:1: server name cannot contain spaces");
  CHECK(good("server_tags: a").options.server_tags == Strings{"a"});
  CHECK(good("server_tags: [a, b]").options.server_tags == Strings{"a", "b"});
  CHECK(
      error_of("server_tags: [a, 1 ]").starts_with("f:1:18: expected a string, found an integer"));
  CHECK(good("server_metadata { a: b, c: \"d\" }").options.server_metadata.at("c") == "d");
  CHECK(error_of("server_metadata { a: 1 }")
            .starts_with("f:1:19: expected a string, found an integer"));
  const Options o =
      good("no_fast_producer_stall: on, no_header_support: on, no_sublist_cache: on").options;
  CHECK(o.no_fast_producer_stall);
  CHECK(o.no_header_support);
  CHECK(o.disable_sublist_cache);
  CHECK(good("disable_sublist_cache: on").options.disable_sublist_cache);
  const Read reactors = good("reactors: 4");
  CHECK(reactors.options.reactors == 4);
  CHECK(reactors.process.reactors_given);
  CHECK_FALSE(good("port: 1").process.reactors_given);
}

TEST_CASE("there is no system account to leave out, so that leaving it out is no fault") {
  for (const char* key : {"no_system_account", "no_system", "no_sys_acc"}) {
    good(std::string(key) + ": true");
    CHECK(error_of(std::string(key) + ": 1")
              .starts_with("f:1:1: expected a boolean, found an integer"));
  }
}

TEST_CASE("what the program does with files and its log") {
  const Read r = good(
      "debug: on, trace: on, trace_verbose: on, logtime: off, logtime_utc: on\n"
      "log_file: l, log_size_limit: 10MB, log_max_num: 3, pid_file: p, ports_file_dir: d\n");
  CHECK(r.options.debug);
  CHECK(r.options.trace);
  CHECK(r.options.trace_verbose);
  CHECK_FALSE(r.process.logtime);
  CHECK(r.process.logtime_utc);
  CHECK(r.process.log_file == "l");
  CHECK(r.process.log_size_limit == 10 * 1024 * 1024);
  CHECK(r.process.log_max_num == 3);
  CHECK(r.process.pid_file == "p");
  CHECK(r.process.ports_file_dir == "d");
  const ProcessOptions p =
      good("logfile: l, logfile_size_limit: 7, logfile_max_num: 3, pidfile: p").process;
  CHECK(p.log_file == "l");
  CHECK(p.log_size_limit == 7);
  CHECK(p.log_max_num == 3);
  CHECK(p.pid_file == "p");
}

TEST_CASE("authorization is a user and password or a token, for everybody or for WebSocket") {
  for (const char* names : {"user: joe, pass: x", "username: joe, password: x"}) {
    const Authorization a =
        good("authorization { " + std::string(names) + " }").options.authorization;
    CHECK(a.user == "joe");
    CHECK(a.password == "x");
  }
  CHECK(good("authorization { token: t, timeout: 1.5 }").options.authorization.timeout_ns ==
        1'500'000'000);
  CHECK(good("authorization { token: t, timeout: 3 }").options.authorization.timeout_ns ==
        3 * kNsPerSecond);
  CHECK(good("authorization { token: t, timeout: 2s }").options.authorization.timeout_ns ==
        2 * kNsPerSecond);
  CHECK(good("authorization { token: $2a$04$x }").options.authorization.token == "$2a$04$x");
  for (const char* name : {"authorization", "authentication"})
    CHECK(good("websocket { " + std::string(name) + " { token: t, timeout: 90 } }")
              .options.websocket.authorization.token == "t");
  CHECK(error_of("\nauthorization { token: t, user: u }") ==
        "f:2:1: a token and a user with password cannot both be used");
  CHECK(error_of("websocket {\n authorization { token: t, password: p }\n}") ==
        "f:2:2: a token and a user with password cannot both be used");
  CHECK(warning_of("authorization {\n token: t\n  timeout: 90\n}").starts_with("f:3:3: "));
  CHECK(error_of("authorization { token: 12 }")
            .starts_with("f:1:17: expected a string, found an integer"));
  CHECK(error_of("authorization { timeout: -1 }") ==
        "f:1:17: the number of seconds is out of range");
  CHECK(error_of("authorization { timeout: soon }")
            .starts_with("f:1:17: \"soon\" is not a duration"));
}

TEST_CASE("the WebSocket block") {
  const WebsocketOptions w = good(
                                 "websocket {\n listen: 127.0.0.1:8080, advertise: \"a:1\", "
                                 "no_tls: true, same_origin: true\n"
                                 " allowed_origins: [ \"https://a.b\", \"http://c:3000\" ]\n "
                                 "handshake_timeout: 2s, compress: on\n"
                                 " headers { X-One: \"1\" }, ping_interval: 10s\n}")
                                 .options.websocket;
  CHECK(w.host == "127.0.0.1");
  CHECK(w.port == 8080);
  CHECK(w.advertise == "a:1");
  CHECK(w.no_tls);
  CHECK(w.same_origin);
  CHECK(w.allowed_origins == Strings{"https://a.b", "http://c:3000"});
  CHECK(w.handshake_timeout_ns == 2 * kNsPerSecond);
  CHECK(w.compression);
  CHECK(w.headers.at("X-One") == "1");
  CHECK(w.ping_interval_ns == 10 * kNsPerSecond);
  CHECK(good("ws { host: h, port: 1, no_tls: on }").options.websocket.host == "h");
  CHECK(good("ws { net: h, port: 1, no_tls: on }").options.websocket.host == "h");
  CHECK(good("ws { compression: on }").options.websocket.compression);
  CHECK(good("ws { handshake_timeout: 2 }").options.websocket.handshake_timeout_ns ==
        2 * kNsPerSecond);
  for (const char* name : {"allowed_origin", "allow_origins", "allow_origin", "origins", "origin"})
    CHECK(
        good("ws { " + std::string(name) + ": \"http://x\" }").options.websocket.allowed_origins ==
        Strings{"http://x"});
}

TEST_CASE("origins and headers of the WebSocket block are checked") {
  for (const char* origin : {"/x", "ftp://x", "http://", "*", ""})
    CHECK(error_of("ws { origin: \"" + std::string(origin) + "\" }").find("is not an origin") !=
          std::string::npos);
  for (const char* name : {"Host", "content-length", "Connection", "Upgrade", "nats-no-masking",
                           "Sec-WebSocket-Accept"})
    CHECK(error_of("ws { headers { " + std::string(name) + ": x } }") ==
          "f:1:16: websocket: invalid header \"" + std::string(name) + "\" not allowed");
  CHECK(error_of("ws { headers { \"a b\": x } }").starts_with("f:1:16: "));
  CHECK(error_of("ws { headers { a: \"x\\r\\nb: c\" } }").starts_with("f:1:16: "));
  CHECK(error_of("ws { headers { a: 1 } }")
            .starts_with("f:1:16: expected a string, found an integer"));
  CHECK(error_of("ws { port: 8080 }").find("TLS") != std::string::npos);
}

TEST_CASE("a block of the wrong kind is refused at its key") {
  for (const char* text :
       {"websocket: 1", "websocket: true", "websocket: [ a ]", "authorization: secret",
        "server_metadata: x", "websocket { headers: x }"})
    CHECK(error_of(text).find("expected a map, found") != std::string::npos);
  CHECK(error_of("port { a: 1 }") == "f:1:1: expected an integer, found a map");
  CHECK(error_of("port: 1x") == "f:1:1: expected an integer, found a string");
  CHECK(error_of("max_payload: \"1k\"").starts_with("f:1:1: expected an integer, found a string"));
  CHECK(error_of("debug: \"true\"").starts_with("f:1:1: expected a boolean, found a string"));
  CHECK(error_of("server_name: 2026-01-02T03:04:05Z")
            .starts_with("f:1:1: expected a string, found a date"));
  CHECK(error_of("log_file: [ a ]") == "f:1:1: expected a string, found an array");
}

TEST_CASE("an unknown field is an error wherever it stands, unless it served as a variable") {
  CHECK(error_of("port: 1\n no_such: 2") == "f:2:2: unknown field \"no_such\"");
  CHECK(error_of("websocket {\n no_such: 2\n}") == "f:2:2: unknown field \"no_such\"");
  CHECK(error_of("authorization { no_such: 2 }") == "f:1:17: unknown field \"no_such\"");
  CHECK(good("P = 4333\nport: $P").options.port == 4333);
  CHECK(read("no: 1\nwebsocket { such: 2 }\nfields: 3").faults.errors.size() == 3);
}

TEST_CASE("keys count in any case, and of equal ones the last alone is looked at") {
  CHECK(good("PORT: 4333").options.port == 4333);
  CHECK(good("WebSocket { No_TLS: on }").options.websocket.no_tls);
  CHECK(good("port: x\nport: 4333").options.port == 4333);
  CHECK(error_of("port: 4333\nport: x") == "f:2:1: expected an integer, found a string");
}

TEST_CASE("what is not supported is refused by name and never ignored") {
  std::istringstream keys(
      "gateway ocsp ocsp_cache "
      "trace_headers");
  for (std::string key; keys >> key;)
    for (const char* value : {"{ a: b }", "[ a ]", "text", "7", "true"})
      CHECK(error_of("\n" + key + ": " + value)
                .starts_with("f:2:1: \"" + key + "\" is not supported"));
  CHECK(error_of("authorization { auth_hook: [ a ] }")
            .starts_with("f:1:17: \"auth_hook\" in authorization is not supported"));
}

TEST_CASE("what has no meaning here is told and stops nothing") {
  const Read read_all = read(
      "prof_port: 6060\nprof_block_rate: 1\nfeature_flags { js_api_reply_v2: true, other: false }");
  CHECK(read_all.faults.errors.empty());
  CHECK(read_all.faults.warnings.empty());
  REQUIRE(read_all.faults.notices.size() == 2);
  CHECK(read_all.faults.notices[0].starts_with(
      "f:1:1: ignored: Pipit does not support Go profiling"));
  CHECK(read_all.faults.notices[1] ==
        "f:3:17: feature flag \"js_api_reply_v2\" has no effect here");
  CHECK(read("prof_port: 0").faults.notices.empty());
}

TEST_CASE("users have their own rights, or the default ones, whatever comes first") {
  const Authorization rules = good(R"(
    authorization {
      users [
        { user: ann, password: a, permissions { publish: [x, "y.>"], subscribe { deny: "z q" } } }
        { username: bob, pass: b, clients: [Standard, in_process] }
        { user: eve, permissions { allow_responses { max: 0, expires: "3s" } } }
      ]
      default_permissions { publish { deny: "*" }, allow_responses: true }
    }
    no_auth_user: bob)")
                                  .options.authorization;
  CHECK(rules.no_auth_user == "bob");
  REQUIRE(rules.users.size() == 3);
  const User &ann = rules.users[0], &bob = rules.users[1], &eve = rules.users[2];
  CHECK(ann.permissions.publish.allow == Strings{"x", "y.>"});
  CHECK(ann.permissions.subscribe.deny == Strings{"z q"});
  CHECK(ann.permissions.max_responses == 0);
  CHECK(bob.permissions.publish.deny == Strings{"*"});
  CHECK(bob.permissions.max_responses == 1);
  CHECK(bob.permissions.responses_expire_ns == 120 * kNsPerSecond);
  CHECK(bob.connection_types == Strings{"STANDARD", "IN_PROCESS"});
  CHECK(eve.permissions.max_responses == 1);
  CHECK(eve.permissions.responses_expire_ns == 3 * kNsPerSecond);
  CHECK(eve.permissions.publish.deny.empty());
}

TEST_CASE("accounts have users, and one of them may have the streams") {
  const Options options = good(R"(
    authorization { users [ { user: eve, password: e } ] }
    accounts {
      $SYS { users [ { user: admin, password: s } ] }
      APP {
        jetstream: enabled
        users [ { user: ann, password: a }, { user: bob, password: b, permissions {} } ]
        default_permissions { publish: x }
      }
      OTHER {}
    })")
                              .options;
  CHECK(options.accounts == Strings{"$SYS", "APP", "OTHER"});
  CHECK(options.jetstream.account == "APP");
  REQUIRE(options.authorization.users.size() == 4);
  Strings seen;
  for (const User& user : options.authorization.users)
    seen.push_back(user.name + "@" + user.account + (user.permissions == Permissions() ? "" : "!"));
  CHECK(seen == Strings{"eve@", "admin@$SYS", "ann@APP!", "bob@APP"});
  CHECK(options.authorization.no_auth_user.empty());
}

TEST_CASE("with users of the system account alone everybody else needs no login") {
  const std::string system = "accounts { SYS { users [ { user: a, password: b } ] } }\n";
  CHECK(good(system + "system_account: SYS").options.authorization.no_auth_user == "nats-global");
  CHECK(good(system).options.authorization.no_auth_user.empty());
  CHECK(good(system + "system_account: SYS\nauthorization { timeout: 1 }")
            .options.authorization.no_auth_user.empty());
}

TEST_CASE("users that a program made wrong are refused as those of a file") {
  Options options;
  options.authorization.users = {{"a", "x", {}, {}}, {"a", "y", {}, {"TELNET"}}, {"", "z", {}, {}}};
  options.authorization.users[0].permissions.subscribe.allow = {"a b c"};
  options.authorization.no_auth_user = "c";
  options.websocket.authorization.users = {{"w", "x", {}, {}}};
  ConfigFaults faults;
  validate(options, faults);
  CHECK(faults.errors.size() == 6);
}

TEST_CASE("a cluster without routes is a single server, one with routes is refused") {
  const std::string alone =
      ": a cluster without routes: this is a single server, which does not listen for routes";
  for (const char* block : {"{ port: 6222, routes: [] }",
                            "{ name: c, listen: \"0.0.0.0:6222\", authorization { user: a, "
                            "password: b, timeout: 2 }, no_advertise: true }"}) {
    const Read r = read("\ncluster " + std::string(block));
    CHECK(r.faults.errors.empty());
    CHECK(r.faults.warnings.empty());
    REQUIRE(r.faults.notices.size() == 1);
    CHECK(r.faults.notices[0] == "f:2:1" + alone);
  }
  CHECK(error_of("cluster { port: 6222, routes: [ \"nats://a:6222\" ] }")
            .starts_with("f:1:1: \"cluster\" is not supported; the route "
                         "a:6222 leads to another "
                         "server"));
  CHECK(error_of("cluster { name: \"a b\" }") == "f:1:11: cluster name cannot contain spaces");
  CHECK(error_of("cluster { port: 6222, rutes: [ a ] }")
            .starts_with("f:1:23: unknown field \"rutes\""));
  CHECK(error_of("cluster: yes").starts_with("f:1:1: expected a map, found a boolean"));
  CHECK(read("cluster {}").faults.notices.empty());
}

TEST_CASE("a cluster whose routes all lead to the server itself is a single server") {
  for (const char* where : {"port: 6222", "listen: \"0.0.0.0:6222\"", "listen: 6222"}) {
    const Read r =
        read("cluster { name: birds, " + std::string(where) +
             ", routes: [ \"nats://a:b@127.0.0.1:6222\", \"nats-route://localhost:6222\" ] }");
    CHECK(r.faults.errors.empty());
    CHECK(r.options.cluster_name == "birds");
    REQUIRE(r.faults.notices.size() == 1);
    CHECK(
        r.faults.notices[0] ==
        "f:1:1: all routes of the cluster lead to this server itself: it runs as a single server, "
        "which does not listen for routes");
  }
  const std::string other =
      "routes: [ \"nats://127.0.0.1:6222\", \"nats://x:secret@127.0.0.1:6223\" ] }";
  const std::string said = error_of("cluster { port: 6222, " + other);
  CHECK(said.find("the route 127.0.0.1:6223 leads to another server") != std::string::npos);
}

TEST_CASE("what says that it is off asks for nothing") {
  good("connect_error_reports: 5, reconnect_error_reports: 1");  // of servers that there are not
  good(
      "jetstream: disabled, mqtt: false\nsyslog: off\ncluster { enabled: false }\njetstream: "
      "Disable");
}

TEST_CASE("a jetstream block, a word or a boolean switch streams on") {
  for (const char* text :
       {"jetstream: enabled", "jetstream: true", "jetstream {}", "jetstream { enabled: true }"})
    CHECK(good(text).options.jetstream.enabled);
  CHECK(!good("jetstream: false\nstore_dir: /d").options.jetstream.enabled);
  const JetStreamOptions js =
      good(
          "jetstream { store_dir: /d, max_mem: 1k, max_file_store: 2k, domain: hub, sync: 5s,\n"
          "strict: false, max_buffered_msgs: 7, limits { duplicate_window: 1h, max_ack_pending: "
          "20,\n"
          "max_request_batch: 30, default_max_consumers: -1 } }")
          .options.jetstream;
  CHECK(js.store_dir == "/d");
  CHECK(js.max_memory_store == 1000);
  CHECK(js.max_file_store == 2000);
  CHECK(js.domain == "hub");
  CHECK(!js.sync_always);
  CHECK(js.sync_interval_ns == 5 * kNsPerSecond);
  CHECK(!js.strict);
  CHECK(js.max_buffered_msgs == 7);
  CHECK(js.duplicate_window_max_ns == 3600 * kNsPerSecond);
  CHECK(js.max_ack_pending == 20);
  CHECK(js.max_request_batch == 30);
  CHECK(js.default_max_consumers == -1);
  for (const char* none : {"jetstream {}", "jetstream { limits { default_max_consumers: 0 } }"})
    CHECK(good(none).options.jetstream.default_max_consumers == 1000);
  CHECK(good("jetstream { sync_interval: always }").options.jetstream.sync_always);
  CHECK(error_of("jetstream { sync_interval: true }") ==
        "f:1:13: expected \"always\" or a duration, found a boolean");
}

TEST_CASE("sizes of a jetstream block may stand in quotes, with a letter") {
  const JetStreamOptions js =
      good("jetstream { max_mem: \"64M\", max_file: \"2T\", max_buffered_size: \"3K\" }")
          .options.jetstream;
  CHECK(js.max_memory_store == int64_t{64} << 20);
  CHECK(js.max_file_store == int64_t{2} << 40);
  CHECK(js.max_buffered_size == 3072);
  for (const char* size : {"64", "64MB", "1m", "-1M", "1.5G", " 1G", "G", "", "9999999999T"})
    CHECK(error_of("jetstream { max_mem: \"" + std::string(size) + "\" }") ==
          "f:1:13: \"" + std::string(size) +
              "\" is not a size: expected digits followed by K, M, G or T");
}

TEST_CASE("a limit of 0 in a jetstream block is the default, what clusters need is taken") {
  const JetStreamOptions js =
      good(
          "jetstream { max_buffered_msgs: 0, max_buffered_size: 0, request_queue_limit: 0,\n"
          "max_outstanding_catchup: \"64M\", meta_compact: 100, meta_compact_size: \"1M\" }")
          .options.jetstream;
  CHECK(js == good("jetstream {}").options.jetstream);
}

TEST_CASE("what would encrypt streams is refused, never ignored") {
  for (const char* key : {"key", "ek", "prev_key", "cipher", "tpm"})
    CHECK(error_of("jetstream { " + std::string(key) + ": x }")
              .starts_with("f:1:13: \"" + std::string(key) + "\" in jetstream is not supported"));
  CHECK(error_of("jetstream: maybe") ==
        "f:1:1: expected \"enabled\" or \"disabled\", found \"maybe\"");
  CHECK(error_of("jetstream { domain: \"a.b\" }") ==
        "f:1:13: invalid domain name: may not contain \".\", \"*\" or \">\"");
  for (const char* name : {"ACK", "FC", "SNAPSHOT", "EVENT"})
    CHECK(error_of("jetstream { domain: " + std::string(name) + " }") ==
          "f:1:13: invalid domain name: \"" + std::string(name) + "\" is reserved");
  good("jetstream { domain: API, limits { default_max_consumers: -1 } }");
}

TEST_CASE("contradictions between fields are found before the start") {
  CHECK(error_of("max_payload: 2m\nmax_pending: 1m") ==
        "f:1:1: max_payload (2000000) cannot be higher than max_pending (1000000); see f:2:1");
  CHECK(error_of("lame_duck_duration: 30s\nlame_duck_grace_period: 30s") ==
        "f:2:1: lame duck grace period must be strictly lower than the lame duck duration; "
        "see f:1:1");
  Options o;
  o.authorization.token = "t";
  o.authorization.user = "u";
  ConfigFaults faults;
  validate(o, faults);
  CHECK(faults.errors == Strings{"a token and a user with password cannot both be used"});
  // Where a program fills the fields, no reader of a file has looked at them.
  Options origins;
  origins.websocket.allowed_origins = {"https://app.example", "app.example"};
  origins.websocket.headers = {{"X-Good", "yes"}, {"X-Bad", "a\r\nSet-Cookie: b"}};
  ConfigFaults of_websocket;
  validate(origins, of_websocket);
  CHECK(of_websocket.errors.size() == 2);
}

TEST_CASE("an empty file is a warning, a missing one an error, and all faults are told") {
  CHECK(warning_of("") == "f:1:1: config has no values or is empty");
  CHECK(warning_of("# nothing\n") == "f:1:1: config has no values or is empty");
  Read r;
  parse_config_file("/no/such/file.conf", r.options, r.process, r.faults);
  CHECK(r.faults.errors ==
        Strings{"error opening config file: open /no/such/file.conf: no such file or directory"});
  parse_config_file("/", r.options, r.process, r.faults);
  CHECK(r.faults.errors.back() == "error opening config file: open /: is a directory");
  CHECK(read("port: x\ndebug: 1\nno_such: 1\nmqtt: on\n").faults.errors.size() == 4);
}

TEST_CASE("a fault in an included file names that file") {
  const test::TempDir dir;
  const std::string part = dir.write("part.conf", "\n port: x\n");
  const std::string whole = dir.write("whole.conf", "debug: 1\ninclude part.conf\n");
  Read r;
  parse_config_file(whole, r.options, r.process, r.faults);
  CHECK(r.faults.errors ==
        Strings{whole + ":1:1: expected a boolean, found an integer; write true or false",
                part + ":2:2: expected an integer, found a string"});
}

TEST_CASE(
    "the digest depends on what is said, not on how, and is the one that nats-server prints") {
  const std::string digest = read("port: 4000\nserver_name: one\n").options.config_digest;
  CHECK(digest == read("{\"server_name\":\"one\", 'port' = 4000}").options.config_digest);
  CHECK(digest != read("port: 4001\nserver_name: one\n").options.config_digest);
  CHECK(digest == "sha256:ddead43ec2433335e9727add8d507bb14657879e81a0471cb802110de14f6cae");
}

TEST_CASE("users with nkeys, and operators" * doctest::skip(!nkey::built())) {
  const std::string key = "UDVEU3DD4KOFECV66VIHWEZOYX4ZKR3WV27L464SIIPOU2IUI3JCYSJF";
  const auto users = [](const std::string& user) {
    return "authorization { users: [ " + user + " ] }";
  };
  CHECK(good(users("{ nkey: " + key + " }")).options.authorization.users[0].nkey == key);
  CHECK(good(users("{ nkey: " + key + " }") + "\nno_auth_user: " + key).faults.errors.empty());
  CHECK(error_of(users("{ nkey: " + key + ", user: joe }")).find("takes no name or password") !=
        std::string::npos);
  CHECK(error_of(users("{ nkey: " + key.substr(1) + " }")).find("is not a public user key") !=
        std::string::npos);
  CHECK(error_of(users("{ nkey: SUALOST }")).find("LOST") == std::string::npos);

  const std::string preload =
      "resolver: MEM, resolver_preload { A: " + std::string(jwt_samples::kAccount) + " }";
  const std::string birds = "operator: " + std::string(jwt_samples::kOperator) + "\n";
  const Options options = good(birds + "resolver: MEM").options;
  CHECK(options.operators.resolver.type == ResolverOptions::Type::memory);
  CHECK(options.system_account == "ACFIOX77D2ZYIUKXPLGVV7XEAVCWK2G5PSE6BEEGHICVPPD26SPRPZSE");
  CHECK(good(birds + "resolver: URL(\"http://127.0.0.1:9/jwt/v1/accounts/\")")
            .options.operators.resolver.url == "http://127.0.0.1:9/jwt/v1/accounts");
  CHECK(good(birds + "resolver { type: full, dir: '/x', allow_delete: true, interval: '2m' }")
            .options.operators.resolver.allow_delete);
  for (const std::pair<const char*, const char*>& wrong_one : {
           std::pair("", "operators require a resolver"),
           {"resolver: URL(ftp://x/)", "begins with https:// or http://"},
           {"resolver: URL(https://x/), resolver_tls { ca_file: '/no.pem' }", "/no.pem"},
           {"resolver: URL(http://x/), resolver_tls { ca_file: x }", "https://"},
           {"resolver: URL(https://x/), resolver_tls { insecure: true }", "insecure"},
           {"resolver: URL(https://x/), resolver_tls { cert_file: x }", "needs both"},
           {"resolver: DISK", "a resolver is MEMORY"},
           {"resolver { type: full }", "needs a directory"},
           {"resolver { type: cache, dir: x, allow_delete: true }", "takes no allow_delete"},
           {"resolver { type: none }", "is full, cache or memory"},
           {"resolver: MEM, resolver_preload { A: eyJ }", "the account \"A\""},
           {preload.c_str(), "\"A\" is not a public account key"},
           {"resolver: MEM, resolver_pinned_accounts: [ A ]", "is not a public account key"},
           {"resolver: MEM, default_sentinel: x", "must be a bearer JWT"},
           {"resolver: MEM, accounts { A {} }", "do not allow accounts"},
           {"resolver: MEM, system_account: A", "differs from the one in the operator's JWT"},
       }) {
    CAPTURE(wrong_one.first);
    Read wrong = read(birds + wrong_one.first);
    if (wrong.faults.errors.empty()) validate(wrong.options, wrong.faults);
    std::string all;
    for (const std::string& line : wrong.faults.errors) all += line + "\n";
    CHECK(all.find(wrong_one.second) != std::string::npos);
  }
  Read keys = read("trusted_keys: " +
                   std::string("OCW3KIZTXEROFKTOLVYUGAUZNORQGQGCQMA76NFC4LLZR2IFO4WZRDEN"));
  REQUIRE(keys.faults.errors.empty());
  validate(keys.options, keys.faults);
  CHECK(keys.faults.errors.empty());
  REQUIRE(keys.faults.notices.size() == 1);
  CHECK(keys.faults.notices[0] ==
        "f:1:1: trusted_keys without a resolver: no account is known, so nobody can log in");
  CHECK(error_of("operator: /no/such.jwt").find("cannot be read") != std::string::npos);
  CHECK(error_of("default_sentinel: x").find("requires operators") != std::string::npos);
}

TEST_CASE("CONNECT may be longer than other lines where logins carry JWTs") {
  CHECK(connect_line_limit(good("max_control_line: 5000").options) == 5000);
  CHECK(connect_line_limit(good("max_connect_line: 100").options) == 100);
  CHECK(error_of("max_connect_line: -1") == "f:1:1: must be between 0 and 2147483647");
  Options callout, operators, openid;
  callout.auth_callout.issuer = "key";
  operators.operators.trusted_keys = {"key"};
  openid.authorization.openid.emplace_back();
  for (Options o : {callout, operators, openid}) {
    CHECK(connect_line_limit(o) == 65536);
    for (const uint32_t limit : {100'000U, 1000U}) {
      o.max_control_line = limit;
      CHECK(connect_line_limit(o) == limit);
    }
  }
}

TEST_CASE("the authorization of leafnodes has an account without a user, and rates of users") {
  const std::string start = "accounts { A {} }, leafnodes { authorization {\n";
  CHECK(good(start + "account: A } }").options.leafnodes.account == "A");
  CHECK(error_of(start + "account: B } }") ==
        "f:2:1: cannot find local account \"B\" specified in leafnode authorization");
  const std::string user = "user: u, account: A, max_msgs_per_second: 5, max_bytes_per_second: 1kb";
  for (const std::string& block : {user, "users: [ { " + user + " } ]"}) {
    const LeafnodeOptions hub = good(start + block + " } }").options.leafnodes;
    CHECK(hub.account.empty());
    CHECK(hub.users == std::vector<LeafUser>{{"u", "", "", "A", false, 5, 1024}});
  }
  CHECK(error_of(start + "max_msgs_per_second: 5 } }").ends_with("belong to a user of leafnodes"));
}

TEST_CASE("allowed_algorithms needs one that Pipit has") {
  CHECK(good("allowed_algorithms: [\"ML-DSA-44\", Ed25519]").options.allowed_algorithms.size() ==
        2);
  CHECK(error_of("allowed_algorithms: []") == "f:1:1: allowed_algorithms cannot be empty");
  CHECK(error_of("allowed_algorithms: [ed25519, rsa]") ==
        "f:1:1: unsupported algorithm \"rsa\" in allowed_algorithms");
  CHECK(error_of("allowed_algorithms: \"ML-DSA-65\"") ==
        "f:1:1: allowed_algorithms needs ed25519-nkey or ed25519: Pipit has no others");
}

TEST_CASE("trusted_proxies can name the peers of Unix sockets") {
  CHECK(good("trusted_proxies: [unix, \"::1\"]").options.trusted_proxies == Strings{"unix", "::1"});
}

}  // namespace config_test

// Proves what a program sets itself: the run mode survives a reload, monitoring needs no port, and certificates may be PEM text.
// No error repeats a secret that was passed in place of a file name.
#include <cstdint>
#include <string>
#include <string_view>

#include "pipit/pipit.h"
#include "pipit_config.h"
#include "tests/embed/host.h"
#include "tests/embed/traffic.h"
#if PIPIT_TLS
#include "tests/support/reserved_port.h"
#include "tests/support/tls_client.h"
#endif

namespace host_options_test {

using namespace pipit;
using namespace pipit::test;

// As docs/EMBEDDING.md describes it.
std::string ask_server(const Host& host, const std::string& page) {
  const auto admin = must(host.server->connect({.account = "$SYS"}));
  const std::string subject = "$SYS.REQ.SERVER." + host.server->id() + "." + page;
  return std::string(must(admin->request(subject, "", kHostPatience))->payload);
}

TEST_CASE("a reload keeps the run mode and dont_listen") {
  for (const Mode mode : {Mode::two_reactors, Mode::poll, Mode::libuv}) {
    for (const std::string config : {"", "reactors: 3\n"}) {
      Options options = must(parse_options(config));
      options.dont_listen = true;
      const Host host(mode, options);
      must(host.server->reload(must(parse_options(config))));
      must(host.server->reload(must(parse_options("max_payload: 1000"))));
      CHECK(host.client()->status().max_payload == 1000);
      CHECK(host.server->reload(must(parse_options("reactors: 4"))).ok() == host.runs_server());
    }
  }
}

TEST_CASE("dont_listen closes only the client port, and monitoring needs no port") {
  Options options = host_options();
  options.dont_listen = true;
  options.leafnodes.port = -1;
  const Host host(Mode::one_reactor, options);
  CHECK(host.server->client_port() <= 0);
  CHECK(host.server->leafnode_port() > 0);
  CHECK(ask_server(host, "HEALTHZ").find(R"("ok")") != std::string::npos);
  CHECK(ask_server(host, "VARZ").find("in_msgs") != std::string::npos);
}

TEST_CASE("a stopped C server on a libuv loop closes inside pipit_server_stop_then()") {
  uv_loop_t loop{};
  REQUIRE(uv_loop_init(&loop) == 0);
  const pipit_hooks hooks{.dont_listen = 1, .loop = &loop};
  pipit_server* server = nullptr;
  REQUIRE(pipit_server_open(PIPIT_ABI, {}, &hooks, &server, nullptr) == 0);
  CHECK(pipit_server_start(server, nullptr) == 0);
  CHECK(pipit_server_stop(server, nullptr) == 0);
  uv_run(&loop, UV_RUN_DEFAULT);
  const auto on_stopped = [](void* own) { pipit_server_close(static_cast<pipit_server*>(own)); };
  CHECK(pipit_server_stop_then(server, on_stopped, server, nullptr, nullptr) == 0);
  CHECK(pipit_server_start(server, nullptr) == PIPIT_CLOSED);
  uv_run(&loop, UV_RUN_DEFAULT);
  CHECK(uv_loop_close(&loop) == 0);
}

TEST_CASE("no error repeats a secret that was passed in place of a file name") {
  const std::string seed = "SUASECRET" + std::string(49, 'A');
  const std::string block =
      "-----BEGIN USER NKEY SEED-----\n" + seed + "\n------END USER NKEY SEED------\n";
  const auto check_hidden = [](const auto& result) {
    REQUIRE_FALSE(result.ok());
    CHECK_MESSAGE(result.error().text.find("SECRET") == std::string::npos, result.error().text);
  };
  Options of_hub = host_options();
  of_hub.leafnodes.port = -1;
  Host hub(Mode::one_reactor, of_hub);
  const std::string url = "127.0.0.1:" + std::to_string(hub.server->client_port());
  check_hidden(load_options("authorization { token: SECRET }"));
  for (const std::string& secret : {block, seed, std::string("eyJ0.eyJ1.SECRET")}) {
    check_hidden(pipit::connect(url, {.credentials = secret}));
    check_hidden(pipit::connect(url, {.tls = {.enabled = true, .ca_file = secret}}));
    check_hidden(load_options(secret));
    for (std::string config : {"include @", "operator: @", "bans_file: @",
                               "jetstream { store_dir: @ }", "resolver { type: full, dir: @ }",
                               "websocket { listen: '127.0.0.1:-1', no_tls: true, files: @ }",
                               "tls { cert_file: @, key_file: key.pem }"}) {
      INFO(config);
      config.replace(config.find('@'), 1, "'" + secret + "'");
      const auto options = parse_options("listen: '127.0.0.1:-1'\n" + config);
      options.ok() ? check_hidden(Server::create(options.value())) : check_hidden(options);
    }
    Options with_keys = host_options(), with_socket = host_options();
    with_keys.authorization.openid.emplace_back().keys_file = secret;
    check_hidden(Server::create(with_keys));
    with_socket.listeners.emplace_back().unix_path = secret;
    check_hidden(Server::create(with_socket));
#if PIPIT_NKEYS
    Lines log;
    Options of_edge = log.logging(host_options(), LogLevel::error);
    of_edge.leafnodes.remotes = {
        {.urls = {"nats://127.0.0.1:" + std::to_string(hub.server->leafnode_port())},
         .credentials = secret}};
    const Host edge(Mode::one_reactor, of_edge);
    CHECK(hub.until([&] { return log.count("cannot be read") > 0; }));
    for (const char* page : {"VARZ", "HEALTHZ", "LEAFZ"}) log.add(ask_server(edge, page));
    CHECK(log.count("SECRET") == 0);
#endif
  }
  for (const char* path : {"missing.conf", "${HOME}/a b/missing.conf", "Some Folder/missing.conf"})
    CHECK(load_options(path).error().text.find(path) != std::string::npos);
}

#if PIPIT_TLS
TEST_CASE("listeners, clients and leaf nodes take PEM text, also in a reload") {
  struct Site {
    Issued authority = issue({.name = "authority"}), own = issue({.issuer = &authority});
    TlsOptions server{.certificates = {{own.certificate_pem(), own.key_pem()}},
                      .ca_file = authority.certificate_pem(),
                      .verify = true,
                      .timeout_ns = 40'000'000'000};
    ClientTls client{.enabled = true,
                     .ca_file = server.ca_file,
                     .cert_file = own.certificate_pem(),
                     .key_file = own.key_pem(),
                     .timeout_ns = server.timeout_ns};
  };
  const Site first, second;
  Lines shown;
  Options options = host_options();
  options.log = [&](LogLevel, std::string_view line) { shown.add(line); };
  Options of_edge = options;
  const ReservedPort leaf_port;
  options.leafnodes.port = leaf_port.number();
  options.tls = options.leafnodes.tls = first.server;
  Host host(Mode::one_reactor, options);
  const auto connects = [&](const Site& site) {
    const std::string url = "tls://127.0.0.1:" + std::to_string(host.server->client_port());
    return pipit::connect(url, {.tls = site.client, .timeout = kHostPatience}).ok();
  };
  CHECK(connects(first));
  options.tls = second.server;
  must(host.server->reload(options));
  must(host.server->reload_certificates());
  CHECK(connects(second));
  CHECK_FALSE(connects(first));

  LeafRemote& remote = of_edge.leafnodes.remotes.emplace_back();
  remote.urls = {"tls://127.0.0.1:" + std::to_string(host.server->leafnode_port())};
  remote.tls = first.client;
  const Host edge(Mode::one_reactor, of_edge);
  CHECK(host.until([&] { return must(host.server->leafnodes(kHostPatience)).size() == 1; }));

  // Renewed text keeps the link, and the next link uses it.
  const auto link_id = [&]() -> uint64_t {
    const auto links = must(edge.server->leafnodes(kHostPatience));
    return links.size() == 1 && links[0].connected ? links[0].id : 0;
  };
  const auto is_replaced = [&](uint64_t id) {
    return host.until([&] {
      const uint64_t current = link_id();
      return current != 0 && current != id;
    });
  };
  REQUIRE(is_replaced(0));
  const uint64_t first_link = link_id();
  remote.tls = second.client;
  must(edge.server->reload(of_edge));
  options.leafnodes.tls = second.server;
  must(host.server->reload(options));
  REQUIRE(link_id() == first_link);
  host.server.reset();
  host.server = must(Server::create(options));
  must(host.server->start());
  CHECK(is_replaced(first_link));
  const uint64_t second_link = link_id();
  remote.tls.min_version = "1.2";
  must(edge.server->reload(of_edge));
  CHECK(is_replaced(second_link));

  options.tls.certificates[0].key_file = first.own.key_pem();
  shown.add(host.server->reload(options).error().text);
  CHECK(shown.count("TLS key (PEM text) does not belong to certificate (PEM text)") > 0);
  for (const char* page : {"VARZ", "HEALTHZ", "LEAFZ"})
    shown.add(ask_server(host, page) + ask_server(edge, page));
  CHECK(shown.count("BEGIN") == 0);
}
#endif

}  // namespace host_options_test

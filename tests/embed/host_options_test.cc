// Proves what a program sets itself: the run mode survives a reload, monitoring needs no port, and certificates may be PEM text.
#include <string>
#include <string_view>

#include "pipit_config.h"
#include "tests/embed/host.h"
#include "tests/embed/traffic.h"
#if PIPIT_TLS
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
  options.leafnodes.port = -1;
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

  options.tls.certificates[0].key_file = first.own.key_pem();
  shown.add(host.server->reload(options).error().text);
  CHECK(shown.count("TLS key (PEM text) does not belong to certificate (PEM text)") > 0);
  for (const char* page : {"VARZ", "HEALTHZ", "LEAFZ"})
    shown.add(ask_server(host, page) + ask_server(edge, page));
  CHECK(shown.count("BEGIN") == 0);
}
#endif

}  // namespace host_options_test

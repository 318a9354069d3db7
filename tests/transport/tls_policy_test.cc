// Proves whom a TlsContext lets in and how: client certificates, pins, versions, suites, curves,
// which certificate is shown, session tickets and their limits, the bound on handshakes under way,
// and the words for names that are wrong. The peer is OpenSSL.
#include "transport/tls/tls_context.h"

#include <doctest/doctest.h>

#include <chrono>
#include <ctime>
#include <list>
#include <thread>
#include <utility>

#include "tests/transport/tls_pair.h"

namespace tls_policy_test {

using namespace pipit::net;
using pipit::Errc;
using pipit::TlsOptions;
using pipit::test::issue;
using pipit::test::Issued;
using Settings = pipit::test::TlsClient::Settings;

namespace {

bool contains(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

bool by_openssl() { return pipit::net::tls_library().starts_with("OpenSSL"); }

// Those in which sessions are resumed in ways of their own.
std::vector<int> versions() {
  return by_openssl() ? std::vector{TLS1_2_VERSION, TLS1_3_VERSION} : std::vector{TLS1_2_VERSION};
}

// One handshake: did both sides say that it is done, and did bytes pass?
bool succeeds(TlsPair& pair) {
  pair.exchange();
  if (pair.opens == 0 || pair.handler.ends > 0) return false;
  pair.client.write("ping");
  pair.exchange();
  pair.client.read();
  return pair.handler.received == "ping" && !pair.client.failed();
}
bool succeeds(TlsLoop& loop, std::shared_ptr<const TlsContext> context, const Settings& settings) {
  TlsPair pair(loop, std::move(context), settings);
  return succeeds(pair);
}

}  // namespace

TEST_CASE("with verify a client shows a certificate of ours that holds today") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options = files.options();
  options.verify = true;
  options.ca_file = files.authority_file();
  const auto context = load(options);
  const Issued good = issue({.name = "client", .issuer = &files.authority});
  const Issued expired =
      issue({.name = "late", .issuer = &files.authority, .from_s = -7200, .until_s = -3600});
  const Issued early = issue({.name = "early", .issuer = &files.authority, .from_s = 3600});
  const Issued stranger_authority = issue({.name = "stranger authority"});
  const Issued stranger = issue({.name = "client", .issuer = &stranger_authority});
  const Issued self = issue({.name = "client"});
  CHECK(succeeds(loop, context, {.own = &good}));
  CHECK_FALSE(succeeds(loop, context, {}));
  CHECK_FALSE(succeeds(loop, context, {.own = &expired}));
  CHECK_FALSE(succeeds(loop, context, {.own = &early}));
  CHECK_FALSE(succeeds(loop, context, {.own = &stranger}));
  CHECK_FALSE(succeeds(loop, context, {.own = &self}));

  for (const Issued* shown : {&expired, &stranger, static_cast<const Issued*>(nullptr)}) {
    TlsPair refused(loop, context, {.max_version = TLS1_2_VERSION, .own = shown});
    refused.exchange();
    CHECK(refused.handler.ends == 1);
    refused.exchange();
    CHECK(refused.client.failed());  // it got an alert
  }
}

TEST_CASE("with verify_optional a client shows a good certificate or none, also by ticket") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options = files.options();
  options.verify_optional = true;
  options.ca_file = files.authority_file();
  const auto context = load(options);
  const Issued good = issue({.name = "client", .issuer = &files.authority, .curve = "P-521"});
  const Issued expired =
      issue({.name = "late", .issuer = &files.authority, .from_s = -7200, .until_s = -3600});
  const Issued self = issue({.name = "client"});
  for (const int version : versions()) {
    for (const Issued* shown : {&good, static_cast<const Issued*>(nullptr)}) {
      TlsPair first(loop, context, {.max_version = version, .own = shown});
      REQUIRE(succeeds(first));
      SSL_SESSION* ticket = first.client.session();
      TlsPair again(loop, context, {.max_version = version, .own = shown, .session = ticket});
      CHECK(succeeds(again));
      CHECK(again.client.resumed());
      CHECK(again.tls.pin == (shown != nullptr ? shown->pin() : ""));
      SSL_SESSION_free(ticket);
    }
  }
  for (const Issued* shown : {&expired, &self}) {
    TlsPair refused(loop, context, {.max_version = TLS1_2_VERSION, .own = shown});
    CHECK_FALSE(succeeds(refused));
    CHECK(refused.opens == 0);
    CHECK(refused.handler.ends == 1);
    refused.exchange();
    CHECK(refused.client.failed());  // it got an alert
  }
}

TEST_CASE("the peer has the verified chain, also in a resumed session") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options = files.options();
  options.verify_optional = true;
  options.ca_file = files.authority_file();
  const auto context = load(options);
  const Issued middle = issue({.name = "middle", .issuer = &files.authority, .authority = true});
  const Issued direct = issue({.name = "direct", .issuer = &files.authority});
  const Issued indirect = issue({.name = "indirect", .issuer = &middle});
  const std::string root = files.authority.certificate_der();
  const std::pair<const Issued*, std::vector<std::string>> cases[] = {
      {nullptr, {}},
      {&direct, {direct.certificate_der(), root}},  // without `middle`, which the client sends, too
      {&indirect, {indirect.certificate_der(), middle.certificate_der(), root}}};
  for (const int version : versions()) {
    for (const auto& [own, chain] : cases) {
      SSL_SESSION* ticket = nullptr;
      std::list<TlsPair> pairs;  // a ticket ends with its client
      for (int round = 0; round < 3; ++round) {
        TlsPair& pair =
            pairs.emplace_back(loop, context,
                               Settings{.max_version = version,
                                        .own = own,
                                        .intermediate = own != nullptr ? &middle : nullptr,
                                        .session = ticket});
        REQUIRE(succeeds(pair));
        CHECK(pair.client.resumed() == (round > 0 && (by_openssl() || own != &indirect)));
        CHECK(pair.tls.chain == chain);
        SSL_SESSION_free(std::exchange(ticket, pair.client.session()));
      }
      SSL_SESSION_free(ticket);
    }
  }
  TlsPair unverified(loop, load(files.options()), {.own = &direct});
  REQUIRE(succeeds(unverified));
  CHECK(unverified.tls.chain.empty());
}

TEST_CASE("client certificates of other kinds of keys are taken, as Go takes them") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options = files.options();
  options.verify = true;
  options.ca_file = files.authority_file();
  const auto context = load(options);
  for (const pipit::test::Wanted& wanted :
       {pipit::test::Wanted{.issuer = &files.authority, .curve = "P-384"},
        pipit::test::Wanted{.issuer = &files.authority, .curve = "P-521"},
        pipit::test::Wanted{.issuer = &files.authority, .key_usage = "keyEncipherment"},
        pipit::test::Wanted{.issuer = &files.authority, .rsa = true, .rsa_bits = 1024}}) {
    const Issued own = issue(wanted);
    CHECK(succeeds(loop, context, {.own = &own}));
  }
}

TEST_CASE("a client's certificate is refused if it or its issuer is only for servers") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options = files.options();
  options.verify = true;
  options.ca_file = files.authority_file();
  const auto context = load(options);
  const auto accepts = [&](const char* of_issuer, const char* of_client) {
    const Issued middle = issue(
        {.name = "middle", .issuer = &files.authority, .authority = true, .purposes = of_issuer});
    const Issued own = issue({.issuer = &middle, .purposes = of_client});
    return succeeds(loop, context, {.own = &own, .intermediate = &middle});
  };
  CHECK(accepts("serverAuth,clientAuth", "clientAuth"));
  CHECK_FALSE(accepts("", "serverAuth"));
  CHECK_FALSE(accepts("serverAuth", "clientAuth"));
}

TEST_CASE("a ticket outlives neither the client's certificate nor the server's") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options = files.options();
  options.verify = true;
  options.ca_file = files.authority_file();
  const auto context = load(options);
  // So short a life that the test need not wait for long, and long enough to log in with.
  for (int64_t life_s = 2;; life_s *= 2) {
    REQUIRE(life_s < 60);
    const Issued own = issue({.name = "me", .issuer = &files.authority, .until_s = life_s});
    TlsOptions brief;
    brief.certificates.push_back(
        files.write(issue({.issuer = &files.authority, .until_s = life_s})));
    const auto ends = load(brief);
    const time_t end = time(nullptr) + life_s;
    std::vector<SSL_SESSION*> tickets;
    const auto log_in = [&](const Settings& settings, const auto& with) {
      TlsPair first(loop, with, settings);
      if (succeeds(first)) tickets.push_back(first.client.session());
    };
    for (const int version : versions()) {
      log_in({.max_version = version, .own = &own}, context);
      log_in({.max_version = version}, ends);
    }
    const bool in_time = tickets.size() == 2 * versions().size() && time(nullptr) < end;
    while (in_time && time(nullptr) <= end + 1)
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    for (size_t i = 0; in_time && i < tickets.size(); i += 2) {
      const int version = versions()[i / 2];
      TlsPair late(loop, context, {.max_version = version, .own = &own, .session = tickets[i]});
      CHECK_FALSE(succeeds(late));
      CHECK(late.opens == 0);
      TlsPair full(loop, ends, {.max_version = version, .session = tickets[i + 1]});
      CHECK(succeeds(full));  // this client looks at no certificate
      CHECK_FALSE(full.client.resumed());
    }
    for (SSL_SESSION* ticket : tickets) SSL_SESSION_free(ticket);
    if (in_time) return;
  }
}

TEST_CASE("a ticket from before a reload lets nobody in whose authority is trusted no more") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options = files.options();
  options.verify = true;
  options.ca_file = files.authority_file();
  const Issued own = issue({.name = "me", .issuer = &files.authority});
  TlsPair first(loop, load(options), {.max_version = TLS1_2_VERSION, .own = &own});
  REQUIRE(succeeds(first));
  SSL_SESSION* ticket = first.client.session();
  options.ca_file = files.dir.write("other.pem", issue({.name = "other"}).certificate_pem());
  TlsPair late(loop, load(options),
               {.max_version = TLS1_2_VERSION, .own = &own, .session = ticket});
  CHECK_FALSE(succeeds(late));
  SSL_SESSION_free(ticket);
}

TEST_CASE("without verify no certificate is asked for") {
  TlsLoop loop;
  TlsFiles files;
  const auto context = load(files.options());
  const Issued stranger = issue({.name = "client"});
  CHECK(succeeds(loop, context, {}));
  CHECK(succeeds(loop, context, {.own = &stranger}));
}

TEST_CASE("pinned_certs lets in who is listed, also by ticket") {
  TlsLoop loop;
  TlsFiles files;
  const Issued listed = issue({.name = "listed", .issuer = &files.authority});
  const Issued other = issue({.name = "other", .issuer = &files.authority});
  TlsOptions options = files.options();
  options.verify = true;
  options.ca_file = files.authority_file();
  options.pinned_certs = {std::string(64, '0'), listed.pin()};
  const auto context = load(options);
  CHECK_FALSE(succeeds(loop, context, {.own = &other}));
  for (const int version : versions()) {
    TlsPair first(loop, context, {.max_version = version, .own = &listed});
    CHECK(succeeds(first));
    SSL_SESSION* ticket = first.client.session();
    TlsPair again(loop, context, {.max_version = version, .own = &listed, .session = ticket});
    CHECK(succeeds(again));
    CHECK(again.client.resumed());
    SSL_SESSION_free(ticket);
  }
  options.verify = false;  // then nobody shows one
  CHECK_FALSE(succeeds(loop, load(options), {.own = &listed}));
}

TEST_CASE("a client that finds our certificate wrong ends the handshake") {
  TlsLoop loop;
  TlsFiles files;
  const Issued stranger = issue({.name = "stranger"});
  const auto context = load(files.options());
  CHECK(succeeds(loop, context, {.authority = &files.authority, .server_name = "localhost"}));
  for (const Settings& settings :
       {Settings{.authority = &stranger, .server_name = "localhost"},
        Settings{.authority = &files.authority, .server_name = "elsewhere"}}) {
    TlsPair pair(loop, context, settings);
    CHECK_FALSE(succeeds(pair));
    CHECK(pair.client.failed());
    pair.exchange();
    CHECK(pair.handler.ends == 1);
  }
  TlsOptions late;
  late.certificates.push_back(
      files.write(issue({.issuer = &files.authority, .from_s = -7200, .until_s = -60})));
  CHECK_FALSE(
      succeeds(loop, load(late), {.authority = &files.authority, .server_name = "localhost"}));
}

TEST_CASE("versions before TLS 1.2 are refused") {
  TlsLoop loop;
  TlsFiles files;
  const auto context = load(files.options());
  for (const int version : {TLS1_VERSION, TLS1_1_VERSION}) {
    TlsPair pair(loop, context, {.max_version = version});
    CHECK_FALSE(succeeds(pair));
    CHECK(pair.handler.ends == 1);
  }
  CHECK(succeeds(loop, context, {.max_version = TLS1_2_VERSION, .min_version = TLS1_2_VERSION}));
}

static bool has_hybrid_curves() {
  return tls_library().starts_with("OpenSSL") && OpenSSL_version_num() >= 0x30500000;
}

TEST_CASE("the hybrid curve is preferred where the library has it") {
  TlsLoop loop;
  TlsFiles files;
  const auto context = load(files.options());
  // The client sends a key only for the first curve of its list.
  std::vector<std::pair<std::string, std::string>> cases = {{"X25519:P-256", "X25519"}};
  if (has_hybrid_curves())
    for (const char* offered : {"X25519MLKEM768:X25519", "X25519:X25519MLKEM768"})
      cases.emplace_back(offered, "X25519MLKEM768");
  for (const auto& [offered, chosen] : cases) {
    TlsPair pair(loop, context, {.groups = offered});
    CHECK(succeeds(pair));
    CHECK(pair.client.group() == chosen);
  }
}

TEST_CASE("P-521 is not chosen while the client knows another curve") {
  TlsLoop loop;
  TlsFiles files;
  const auto context = load(files.options());
  for (const auto& [offered, chosen] :
       {std::pair{"P-521:X25519:P-256", "X25519"}, std::pair{"P-521:P-384:P-256", "prime256v1"}}) {
    TlsPair pair(loop, context, {.max_version = TLS1_2_VERSION, .groups = offered});
    CHECK(succeeds(pair));
    CHECK(pair.client.group() == chosen);
  }
  CHECK_FALSE(succeeds(loop, context, {.groups = "P-521"}));
  TlsOptions asked = files.options();
  asked.curve_preferences = {"CurveP521", "CurveP256"};
  TlsPair pair(loop, load(asked), {.max_version = TLS1_2_VERSION, .groups = "P-256:P-521"});
  CHECK(succeeds(pair));
  CHECK(pair.client.group() == "secp521r1");
}

TEST_CASE("suites: Pipit's order wins, a list is kept to, others are refused") {
  TlsLoop loop;
  TlsFiles files;
  const auto context = load(files.options());
  const auto with = [&](const char* suites) {
    return Settings{.max_version = TLS1_2_VERSION, .suites = suites};
  };
  TlsPair free(loop, context, with("ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-ECDSA-CHACHA20-POLY1305"));
  CHECK(succeeds(free));
  CHECK(free.tls.cipher_suite == (by_openssl() ? "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
                                               : "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256"));
  CHECK(succeeds(loop, context, with("ECDHE-ECDSA-AES256-GCM-SHA384")));
  CHECK_FALSE(succeeds(loop, context, with("ECDHE-ECDSA-AES128-SHA")));
  TlsOptions listed = files.options();
  listed.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA"};
  CHECK(succeeds(loop, load(listed), with("ECDHE-ECDSA-AES128-SHA")));
  CHECK_FALSE(succeeds(loop, load(listed), with("ECDHE-ECDSA-AES128-GCM-SHA256")));
}

TEST_CASE("suites: for devices, those with CBC come last") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options = files.options();
  options.certificates.push_back(files.write(issue({.issuer = &files.authority, .rsa = true})));
  const auto context = TlsContext::load(options, {}, true).value();
  for (const char* const suite : {"ECDHE-ECDSA-AES128-SHA", "ECDHE-RSA-AES128-SHA",
                                  "ECDHE-ECDSA-AES256-SHA", "ECDHE-RSA-AES256-SHA"})
    CHECK(succeeds(loop, context, {.max_version = TLS1_2_VERSION, .suites = suite}));
  TlsPair both(loop, context,
               {.max_version = TLS1_2_VERSION,
                .suites = "ECDHE-ECDSA-AES128-SHA:ECDHE-RSA-AES256-GCM-SHA384"});
  CHECK(succeeds(both));
  CHECK(both.tls.cipher_suite == "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384");
}

TEST_CASE("chain_file completes the own chain, and verify_to_root trusts no loose intermediate") {
  TlsLoop loop;
  TlsFiles files;
  const Issued root = issue({.name = "public root"});
  const Issued upper = issue({.name = "upper", .issuer = &root, .authority = true});
  const Issued lower = issue({.name = "lower", .issuer = &upper, .authority = true});
  const Issued branch = issue({.name = "branch", .issuer = &files.authority, .authority = true});
  const auto bundle = [&](const std::string& pem) {
    return files.dir.write("bundle" + std::to_string(++files.count) + ".pem", pem).string();
  };
  TlsOptions options;
  options.certificates = {files.write(issue({.issuer = &lower}))};
  const Settings trusts_root{.authority = &root, .server_name = "localhost"};
  CHECK_FALSE(succeeds(loop, load(options), trusts_root));
  options.chain_file = bundle("-----BEGIN CERTIFICATE-----\nMIL/\n-----END CERTIFICATE-----\n");
  CHECK_FALSE(succeeds(loop, load(options), trusts_root));
  options.chain_file += ".gone";
  CHECK(contains(TlsContext::load(options).error().text, "TLS chain_file"));
  options.chain_file = bundle(upper.certificate_pem() + branch.certificate_pem() +
                              files.authority.certificate_pem() + lower.certificate_pem());
  CHECK(succeeds(loop, load(options), trusts_root));

  options.verify = true;
  options.ca_file = options.chain_file;
  const Issued own = issue({.name = "own", .issuer = &branch});
  const Issued stranger = issue({.name = "stranger", .issuer = &lower});
  CHECK(succeeds(loop, load(options), {.own = &stranger}));
  options.verify_to_root = true;
  CHECK(succeeds(loop, load(options), {.own = &own}));
  CHECK_FALSE(succeeds(loop, load(options), {.own = &stranger}));
  CHECK_FALSE(succeeds(loop, load(options), {.own = &stranger, .intermediate = &lower}));
  options.ca_file = bundle(lower.certificate_pem());
  CHECK_FALSE(succeeds(loop, load(options), {.own = &stranger}));
}

TEST_CASE("RSA and ECDSA certificates, side by side and by name") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options = files.options();
  options.certificates.push_back(files.write(issue({.issuer = &files.authority, .rsa = true})));
  options.certificates.push_back(
      files.write(issue({.name = "other.test", .issuer = &files.authority})));
  options.certificates.push_back(
      files.write(issue({.name = "*.wild.test", .issuer = &files.authority})));
  const auto context = load(options);
  const auto authority = &files.authority;
  CHECK(succeeds(loop, context,
                 {.max_version = TLS1_2_VERSION, .suites = "ECDHE-RSA-AES128-GCM-SHA256"}));
  // Two bear the name: the client's suites decide.
  for (const char* suite : {"ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"})
    CHECK(succeeds(loop, context,
                   {.max_version = TLS1_2_VERSION,
                    .suites = suite,
                    .authority = authority,
                    .server_name = "localhost"}));
  for (const char* name : {"localhost", "other.test", "a.wild.test"})
    CHECK(succeeds(loop, context, {.authority = authority, .server_name = name}));
  for (const char* name : {"wild.test", "a.b.wild.test", "third.test"})
    CHECK_FALSE(succeeds(loop, context, {.authority = authority, .server_name = name}));
}

TEST_CASE("certificates of other curves work") {
  TlsLoop loop;
  TlsFiles files;
  for (const char* curve : {"P-384", "P-521"}) {
    TlsOptions options;
    options.certificates.push_back(
        files.write(issue({.issuer = &files.authority, .curve = curve})));
    CHECK(
        succeeds(loop, load(options), {.authority = &files.authority, .server_name = "localhost"}));
  }
}

std::string ticket_of(const TlsPair& pair) {
  SSL_SESSION* const session = pair.client.session();
  const unsigned char* ticket = nullptr;
  size_t size = 0;
  SSL_SESSION_get0_ticket(session, &ticket, &size);
  std::string text(reinterpret_cast<const char*>(ticket), size);
  SSL_SESSION_free(session);
  return text;
}

TEST_CASE("a ticket resumes a session of its own listener only") {
  TlsLoop loop;
  TlsFiles files;
  const TlsOptions options = files.options();
  const auto one = load(options), other = load(options);
  for (const int version : versions()) {
    TlsPair first(loop, one, {.max_version = version});
    REQUIRE(succeeds(first));
    CHECK_FALSE(first.client.resumed());
    SSL_SESSION* ticket = first.client.session();
    const Settings back{.max_version = version, .session = ticket};
    TlsPair again(loop, one, back);
    CHECK(succeeds(again));
    CHECK(again.client.resumed());
    if (version == TLS1_3_VERSION) CHECK(ticket_of(again) != ticket_of(first));  // good for once
    // The same files, another listener, or the same after a reload: a full handshake.
    TlsPair elsewhere(loop, other, back);
    CHECK(succeeds(elsewhere));
    CHECK_FALSE(elsewhere.client.resumed());
    SSL_SESSION_free(ticket);
  }
}

TEST_CASE("handshakes beyond the bound wait for their turn, and all come through") {
  TlsFiles files;
  const auto context = load(files.options());
  TlsLoop loop(3);
  std::vector<std::unique_ptr<TlsPair>> pairs;
  for (int i = 0; i < 40; ++i) pairs.push_back(std::make_unique<TlsPair>(loop, context));
  // Some give up in line, some with a place taken.
  for (auto& pair : pairs) {
    pair->client.handshake();
    pair->pass();
  }
  for (size_t i = 0; i < pairs.size(); i += 5) pairs[i]->stream->close(0, {});
  const auto done = [&] {
    size_t open = 0;
    for (auto& pair : pairs) open += static_cast<size_t>(pair->opens);
    return open == 32;
  };
  while (!done()) {
    bool moved = false;
    for (auto& pair : pairs) {
      if (pair->below->closed()) continue;
      pair->client.handshake();
      moved |= pair->pass();
    }
    if (!moved) REQUIRE(loop.posted.run_next());
  }
  for (auto& pair : pairs) CHECK(pair->handler.ends == 0);
}

TEST_CASE("who stops in the middle keeps a place until closed, then the next has it") {
  TlsFiles files;
  const auto context = load(files.options());
  TlsLoop loop(1, 1);
  TlsPair stuck(loop, context), next(loop, context);
  stuck.client.handshake();
  stuck.pass();
  while (stuck.stream->is_working()) REQUIRE(loop.posted.run_next());  // the server's flight is out
  next.client.handshake();
  next.pass();
  CHECK(next.stream->is_working());
  CHECK(loop.posted.empty());
  stuck.stream->close(0, {});
  CHECK(succeeds(next));
}

TEST_CASE("a stopped pool starts nothing and waits for nobody") {
  TlsFiles files;
  const auto context = load(files.options());
  TlsLoop loop(1, 1);
  TlsPair holder(loop, context), waiting(loop, context);
  for (TlsPair* pair : {&holder, &waiting}) {
    pair->client.handshake();
    pair->pass();
  }
  loop.handshakes.stop();
  TlsPair late(loop, context);
  late.client.handshake();
  late.pass();
  CHECK(late.opens == 0);
  holder.stream->close(0, {});
}

TEST_CASE("names of suites, curves and versions that cannot be had") {
  TlsFiles files;
  TlsOptions options = files.options();
  CHECK(tls_suite_fault("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305").empty());
  CHECK(contains(tls_suite_fault("TLS_FISH"), "unrecognized"));
  CHECK(contains(tls_suite_fault("TLS_RSA_WITH_AES_128_CBC_SHA"), "insecure"));
  CHECK(tls_curve_fault("X25519").empty());
  CHECK(tls_curve_lacking("X25519").empty());
  const bool has_hybrids = has_hybrid_curves();
  for (const char* name : {"X25519MLKEM768", "SecP256r1MLKEM768", "SecP384r1MLKEM1024"}) {
    CHECK(tls_curve_fault(name).empty());
    CHECK(contains(tls_curve_lacking(name), "unknown to") != has_hybrids);
  }
  CHECK(contains(tls_curve_fault("CurveP1"), "unrecognized"));
  CHECK(tls_version_fault("1.2").empty());
  CHECK(contains(tls_version_fault("1.1"), "unsupported"));
  options.cipher_suites = {"TLS_FISH"};
  CHECK(TlsContext::load(options).error().code == Errc::invalid_config);
  options.cipher_suites.clear();
  options.curve_preferences = {"X25519MLKEM768"};
  CHECK(TlsContext::load(options).ok() == has_hybrids);
  options.curve_preferences.push_back("CurveP256");
  TlsLoop loop;
  TlsPair pair(loop, load(options), {.max_version = TLS1_2_VERSION});
  CHECK(succeeds(pair));
  CHECK(pair.client.group() == "prime256v1");
}

}  // namespace tls_policy_test

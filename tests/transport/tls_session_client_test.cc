// Proves the client's end of a TlsSession: whom it trusts, and that a name is checked. The server's end is
// one, too.
#include <doctest/doctest.h>

#include <array>
#include <span>
#include <string>

#include "tests/transport/tls_pair.h"
#include "transport/tls_names.h"
#include "transport/tls_session.h"

namespace tls_session_client_test {

using namespace pipit::net;
using pipit::TlsOptions;
using pipit::test::issue;
using Status = TlsSession::Status;

namespace {

struct End {
  std::unique_ptr<TlsSession> session;
  std::string in, out;
  Status status = Status::want_input;

  void step() {
    if (status != Status::want_input) return;
    std::string_view given = in;
    status = session->handshake(given, out);
    in.erase(0, in.size() - given.size());
  }
};

struct Outcome {
  bool done;
  std::string fault;
  std::string heard;  // by the client
};

Outcome outcome(const std::shared_ptr<const TlsContext>& server, const std::string& ca_file,
                const std::string& host) {
  auto trust = TlsContext::load_client(ca_file);
  REQUIRE(trust.ok());
  End ours{TlsSession::make_client(trust.value(), host), {}, {}},
      theirs{TlsSession::make(server), {}, {}};
  REQUIRE(ours.session != nullptr);
  for (int flight = 0; flight < 10; ++flight) {
    ours.step();
    theirs.in += std::exchange(ours.out, {});
    theirs.step();
    ours.in += std::exchange(theirs.out, {});
  }
  if (ours.status != Status::done || theirs.status != Status::done)
    return {false, ours.session->fault(), {}};
  CHECK(theirs.session->write("hello", ours.in));
  std::string_view in = ours.in;
  std::array<std::byte, 100> room;
  size_t got = 0;
  CHECK(ours.session->read(in, room, got, ours.out) == Status::done);
  return {true, {}, std::string(reinterpret_cast<const char*>(room.data()), got)};
}

}  // namespace

TEST_CASE("a client trusts the authorities it is given, for the host that it asks for") {
  TlsFiles files;
  const auto server = load(files.options());
  const std::string ca_file = files.authority_file();
  CHECK(outcome(server, ca_file, "localhost").heard == "hello");
  const Outcome elsewhere = outcome(server, ca_file, "elsewhere.test");
  CHECK_FALSE(elsewhere.done);
  CHECK(elsewhere.fault == kCertificateOfAnother);
  CHECK(outcome(server, files.dir.write("o", issue({}).certificate_pem()), "localhost").fault ==
        kCertificateUntrusted);
  TlsOptions late;
  late.certificates.push_back(
      files.write(issue({.issuer = &files.authority, .from_s = -7200, .until_s = -60})));
  CHECK(outcome(load(late), ca_file, "localhost").fault == kCertificateExpired);
  CHECK(outcome(server, ca_file, "127.0.0.1").done);
  CHECK(outcome(server, ca_file, "127.0.0.2").fault == kCertificateOfAnother);
  CHECK_FALSE(TlsContext::load_client("/nowhere/ca.pem").ok());
}

TEST_CASE("a client sends a name as SNI, and never an address") {
  TlsFiles files;
  const auto trust = TlsContext::load_client(files.authority_file());
  REQUIRE(trust.ok());
  const auto hello_has = [&trust](const std::string& host) {
    End client{TlsSession::make_client(trust.value(), host), {}, {}};
    client.step();
    REQUIRE_FALSE(client.out.empty());
    return client.out.find(host) != std::string::npos;
  };
  CHECK(hello_has("localhost"));
  CHECK_FALSE(hello_has("127.0.0.1"));
  CHECK_FALSE(hello_has("::ffff:127.0.0.1"));
}

}  // namespace tls_session_client_test

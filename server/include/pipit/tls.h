// pipit/tls.h -- TLS of a listener. Part of pipit/options.h.
//
// Each option for a TLS file, here and in other headers, takes a path or the PEM text itself. Logs, errors and
// monitoring never show that text.
#pragma once
#include <pipit/abi.h>

#include <cstdint>
#include <string>
#include <vector>

namespace pipit {

// A certificate followed by its intermediate certificates, and its private key: PEM files.
struct TlsCertificate {
  std::string cert_file = {};
  std::string key_file = {};
  bool operator==(const TlsCertificate&) const = default;
};

// When TLS begins on the client port: after INFO (`never`), or before INFO (`always`). `automatic`
// waits for the first byte of the client, and sends INFO without TLS if none arrives.
enum class TlsFirst : uint8_t { never, always, automatic };

// TLS of one listener. The names of suites, curves and versions are those of nats-server.
struct TlsOptions {
  // Empty: no TLS. Of several certificates, the server chooses one by the host name that the client
  // requests, or by the kind of key.
  std::vector<TlsCertificate> certificates = {};
  std::string ca_file = {};                     // authorities for `verify` and `verify_optional`
  bool verify = false;                          // clients need a certificate of these authorities
  int64_t timeout_ns = 0;                       // of the handshake; 0: the default, 2 s
  TlsFirst handshake_first = TlsFirst::never;   // client port only
  int64_t first_fallback_ns = 50'000'000;       // of TlsFirst::automatic
  std::string min_version = {};                 // "1.2" or "1.3"; empty: "1.2"
  std::vector<std::string> cipher_suites = {};  // empty: Pipit's choice and order
  // Empty: X25519, CurveP256, CurveP384. Curves that the TLS library does not have are skipped, if
  // another one is left.
  std::vector<std::string> curve_preferences = {};
  std::vector<std::string> pinned_certs = {};  // hex SHA-256 of a client's SubjectPublicKeyInfo
  // For the client port without certificates, together with Options::allow_non_tls: a proxy does
  // TLS. INFO then says that TLS is available, because clients that require TLS refuse a server
  // without it.
  bool ended_by_proxy = false;
  // Instead of `verify`: clients without a certificate are accepted, those with a wrong one are
  // refused.
  bool verify_optional = false;
  // With `verify`, for the client port and WebSockets: the certificate names the user of the client
  // (by a mail address, DNS name, URI, or its subject). User and password in CONNECT are ignored.
  bool verify_and_map = false;
  // Handshakes that may begin in one second; further connections are closed. 0: no limit.
  int64_t connection_rate_limit = 0;
  // A PEM file with certificates of authorities. A `cert_file` that has only one certificate is sent
  // with its issuers from this file. It has no effect on which clients are trusted.
  std::string chain_file = {};
  // The certificate of a client has to lead to a self-signed one in `ca_file`. Without this, each
  // certificate in that file is trusted, also an intermediate one.
  bool verify_to_root = false;

  bool enabled() const { return !certificates.empty(); }
  int64_t handshake_timeout_ns() const { return timeout_ns > 0 ? timeout_ns : 2'000'000'000; }
  bool operator==(const TlsOptions&) const = default;
};

}  // namespace pipit

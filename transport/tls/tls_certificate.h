// The names in an X.509 certificate, parsed by the TLS library. Both libraries give the same result.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pipit::net {

struct CertificateFields {
  struct Attribute {
    std::string oid;    // the content of its DER encoding: 55 04 03 is the common name
    int tag = 0;        // the ASN.1 type of the value
    std::string value;  // in the encoding of that type
  };
  // The relative distinguished names in the order of the certificate, which is the least specific first.
  std::vector<std::vector<Attribute>> subject;
  std::vector<std::string> emails, dns_names, uris;  // of subjectAltName
  int64_t not_after = 0;                             // seconds since the Unix epoch
  int64_t not_before = 0;                            // in the same unit
};

// Verifies nothing, and is fast enough for a reactor. Any thread. Nothing if `der` is empty or malformed, or the
// build has no TLS library.
std::optional<CertificateFields> parse_certificate_fields(std::string_view der);

}  // namespace pipit::net

// A build without TLS: no client shows a certificate.
#include "server/accounts/certificate_names.h"

namespace pipit {

std::optional<DistinguishedName> DistinguishedName::parse(std::string_view) { return std::nullopt; }
std::optional<CertificateNames> CertificateNames::read(std::string_view) { return std::nullopt; }
std::string pem_certificate(std::string_view) { return {}; }

}  // namespace pipit

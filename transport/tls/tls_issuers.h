// Follows certificates to their issuers, by the names alone. Nothing is verified. Each certificate is DER, and one that
// cannot be read has no issuer.
#pragma once
#include <string>
#include <string_view>
#include <vector>

namespace pipit::net {

// The certificates of a PEM file. A file without PEM is one certificate.
std::vector<std::string> certificates_in(std::string_view file);
// Those of `authorities` that have issued `certificate`, then their issuers, and so on.
std::vector<std::string> issuers_of(std::string_view certificate,
                                    const std::vector<std::string>& authorities);
bool has_issued(std::string_view authority, std::string_view certificate);
// True if it names itself as its issuer.
bool is_root(std::string_view certificate);

}  // namespace pipit::net

// Names that nats-server's configuration uses and each TLS library spells in its own way: names of
// suites and pins. Here is what the backends of TlsContext have in common.
#pragma once
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"

namespace pipit::net {

// Of Go, for key exchange only.
inline constexpr std::array<std::string_view, 3> kHybridCurves = {
    "X25519MLKEM768", "SecP256r1MLKEM768", "SecP384r1MLKEM1024"};

// Those with CBC that Go accepts by default.
inline constexpr std::array<std::string_view, 4> kDeviceSuites = {
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA", "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA"};

// The shortest RSA key of a client's certificate, as in Go.
inline constexpr int kMinClientRsaBits = 1024;

// A client comes back with its ticket within this time; the key of tickets changes as often.
inline constexpr uint32_t kTicketLifetimeS = 24 * 3600;

// Why a client refuses a server's certificate, whichever library says so.
inline constexpr const char* kCertificateOfAnother = "certificate: it is for another name";
inline constexpr const char* kCertificateUntrusted = "certificate: its authority is not trusted";
inline constexpr const char* kCertificateExpired = "certificate: it has expired";
inline constexpr const char* kCertificateEarly = "certificate: it is not valid yet";

// The file of the authorities that this system trusts, as Go finds it; empty: there is none.
std::string system_authorities();

// The fault of a server's key on this curve, as the libraries name them; empty: clients can use it, or the key
// has none.
std::string key_curve_fault(std::string_view curve);

bool is_tls13_suite(std::string_view name);
// The fault of a suite before TLS 1.3 that the library knows; empty: it may be used.
std::string insecure_suite_fault(std::string_view name);

// The 32 bytes of each; an error names the one that is wrong.
Result<std::vector<std::string>> pins_of(const std::vector<std::string>& texts);
std::string pin_text(std::string_view bytes);  // lower-case digits

}  // namespace pipit::net

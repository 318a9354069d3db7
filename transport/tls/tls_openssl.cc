#include "transport/tls/tls_openssl.h"

#include <uv.h>

#include <algorithm>
#include <cstring>
#include <ctime>
#include <limits>

#include "transport/platform/clock.h"

namespace pipit::net::ossl {
namespace {

#ifdef PIPIT_OPENSSL_LINKED
std::string find_functions() {
#define PIPIT_OPENSSL_FIND(name) lib.name = &::name;
  PIPIT_OPENSSL_FUNCTIONS(PIPIT_OPENSSL_FIND)
#undef PIPIT_OPENSSL_FIND
  return {};
}
#else
#define PIPIT_TEXT(value) #value
#define PIPIT_TEXT_OF(value) PIPIT_TEXT(value)
// The library version whose headers this file was compiled with.
#ifdef __APPLE__
constexpr const char* kLibrary = "libssl." PIPIT_TEXT_OF(OPENSSL_SHLIB_VERSION) ".dylib";
#else
constexpr const char* kLibrary = "libssl.so." PIPIT_TEXT_OF(OPENSSL_SHLIB_VERSION);
#endif

// The library is never unloaded, because other parts of the program may use it.
std::string find_functions() {
  static uv_lib_t library;
  int status = -1;
#ifdef PIPIT_OPENSSL_FOLDER  // of an OpenSSL in a prefix of its own, where the loader does not look
  status = uv_dlopen((std::string(PIPIT_OPENSSL_FOLDER "/") + kLibrary).c_str(), &library);
#endif
  if (status != 0) status = uv_dlopen(kLibrary, &library);
  if (status != 0) return std::string("TLS needs OpenSSL: ") + uv_dlerror(&library);
  const char* missing = nullptr;
  const auto find = [&](const char* name) {
    void* function = nullptr;
    if (uv_dlsym(&library, name, &function) != 0) missing = name;
    return function;
  };
#define PIPIT_OPENSSL_FIND(name) lib.name = reinterpret_cast<decltype(lib.name)>(find(#name));
  PIPIT_OPENSSL_FUNCTIONS(PIPIT_OPENSSL_FIND)
#undef PIPIT_OPENSSL_FIND
  return missing != nullptr ? std::string(kLibrary) + " has no " + missing : "";
}
#endif

std::string load_functions() {
  if (std::string fault = find_functions(); !fault.empty()) return fault;
  // Otherwise exit() would clean OpenSSL up while other threads use it.
  if (lib.OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr) != 1)
    return "OpenSSL cannot be initialised";
  return {};
}

}  // namespace

Functions lib;

const std::string& load_library() {
  static const std::string fault = load_functions();
  return fault;
}

std::string take_fault() {
  const unsigned long code = lib.ERR_get_error();
  lib.ERR_clear_error();
  if (const char* reason = lib.ERR_reason_error_string(code); reason != nullptr) return reason;
  char text[160];
  lib.ERR_error_string_n(code, text, sizeof text);
  return text;
}

int64_t end_of(const X509* certificate) { return seconds_of(lib.X509_get0_notAfter(certificate)); }

int64_t seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (lib.ASN1_TIME_to_tm(time, &parts) != 1) return 0;
  return unix_seconds_of(parts.tm_year + 1900, parts.tm_mon + 1, parts.tm_mday, parts.tm_hour,
                         parts.tm_min, parts.tm_sec);
}

std::string pin_of(const X509* certificate) {
  unsigned char* der = nullptr;
  const int size = lib.i2d_X509_PUBKEY(lib.X509_get_X509_PUBKEY(certificate), &der);
  if (size <= 0) return {};
  unsigned char digest[32];
  lib.SHA256(der, static_cast<size_t>(size), digest);
  lib.CRYPTO_free(der, __FILE__, __LINE__);
  return {reinterpret_cast<const char*>(digest), sizeof digest};
}

std::string der_of(const X509* certificate) {
  std::string der(static_cast<size_t>(std::max(lib.i2d_X509(certificate, nullptr), 0)), '\0');
  auto* out = reinterpret_cast<unsigned char*>(der.data());
  return !der.empty() && lib.i2d_X509(certificate, &out) > 0 ? der : "";
}

Verification Verification::of(const SSL* ssl) {
  if (lib.SSL_session_reused(ssl) == 1) return from_ticket(lib.SSL_get_session(ssl));
  const X509* const own = lib.SSL_get_certificate(ssl);
  Verification result{own != nullptr ? end_of(own) : std::numeric_limits<int64_t>::max(), {}};
  const auto* chain = reinterpret_cast<const OPENSSL_STACK*>(lib.SSL_get0_verified_chain(ssl));
  for (int i = 0; i < lib.OPENSSL_sk_num(chain); ++i) {
    const auto* const certificate = static_cast<const X509*>(lib.OPENSSL_sk_value(chain, i));
    result.end = std::min(result.end, end_of(certificate));
    if (i > 0) result.issuers.push_back(der_of(certificate));
  }
  return result;
}

// In a ticket: `end`, then the size and the bytes of each issuer. Only this process can make or read a ticket.
Verification Verification::from_ticket(SSL_SESSION* session) {
  void* data = nullptr;
  size_t size = 0;
  lib.SSL_SESSION_get0_ticket_appdata(session, &data, &size);
  std::string_view rest(static_cast<const char*>(data), size);
  const auto pop = [&rest](auto& number) {
    if (rest.size() < sizeof number) return false;
    std::memcpy(&number, rest.data(), sizeof number);
    rest.remove_prefix(sizeof number);
    return true;
  };
  Verification result;
  pop(result.end);
  for (; pop(size) && size <= rest.size(); rest.remove_prefix(size))
    result.issuers.emplace_back(rest.substr(0, size));
  return result;
}

bool Verification::add_to_ticket(SSL_SESSION* session) const {
  // A ticket that is too large would fail the handshake. Without data it only resumes nothing.
  constexpr size_t kMaxData = size_t{16} * 1024;
  std::string data(reinterpret_cast<const char*>(&end), sizeof end);
  for (const std::string& issuer : issuers) {
    const size_t size = issuer.size();
    data.append(reinterpret_cast<const char*>(&size), sizeof size).append(issuer);
  }
  return data.size() > kMaxData ||
         lib.SSL_SESSION_set1_ticket_appdata(session, data.data(), data.size()) == 1;
}

}  // namespace pipit::net::ossl

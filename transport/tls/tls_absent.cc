// A build without a TLS library: no context can be loaded, so there is never a session. Signatures, ciphers and
// certificates fail.
#include "transport/tls/tls_certificate.h"
#include "transport/tls/tls_crypto.h"
#include "transport/tls/tls_session.h"
#include "transport/tls/tls_signature.h"

namespace pipit::net {
namespace {

std::string not_built(std::string_view what) {
  return std::string(what) + ": this pipit is built without TLS";
}

}  // namespace

struct TlsContext::Impl {};
struct TlsSession::Impl {
  std::string fault;
};

Result<std::shared_ptr<const TlsContext>> TlsContext::load(const TlsOptions&, const PlaceOf&,
                                                           bool) {
  return Error{Errc::not_built, 0, "TlsContext::load", not_built("tls")};
}
Result<std::shared_ptr<const TlsContext>> TlsContext::load_client(const std::string&,
                                                                  const ClientOptions&) {
  return Error{Errc::not_built, 0, "TlsContext::load_client", not_built("tls")};
}
TlsContext::TlsContext(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
TlsContext::~TlsContext() = default;
int64_t TlsContext::not_after() const { return 0; }

std::string tls_library() { return {}; }
bool tls_signs_in_parallel() { return false; }
std::string tls_suite_fault(std::string_view name) { return not_built(name); }
std::string tls_curve_fault(std::string_view name) { return not_built(name); }
std::string tls_curve_lacking(std::string_view) { return {}; }
std::string tls_version_fault(std::string_view version) { return not_built(version); }

TlsSession::TlsSession(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
TlsSession::~TlsSession() = default;
std::unique_ptr<TlsSession> TlsSession::make(std::shared_ptr<const TlsContext>) { return nullptr; }
std::unique_ptr<TlsSession> TlsSession::make_client(std::shared_ptr<const TlsContext>,
                                                    const std::string&) {
  return nullptr;
}
TlsSession::Status TlsSession::handshake(std::string_view&, std::string&) { return Status::failed; }
TlsSession::Status TlsSession::read(std::string_view&, std::span<std::byte>, size_t& got,
                                    std::string&) {
  got = 0;
  return Status::failed;
}
bool TlsSession::write(std::string_view, std::string&) { return false; }
void TlsSession::close(std::string&) {}
size_t TlsSession::max_plain() const { return kMaxRecord; }
TlsPeer TlsSession::peer() const { return {}; }
const std::string& TlsSession::fault() const { return impl_->fault; }

bool signatures_built() { return false; }
std::optional<RsaNumbers> parse_rsa_public_key(std::string_view) { return std::nullopt; }
std::unique_ptr<SignatureKey> parse_rs256_key(std::string_view, std::string_view) {
  return nullptr;
}
std::unique_ptr<SignatureKey> parse_es256_key(std::string_view, std::string_view) {
  return nullptr;
}

std::string crypto_library_error() { return "this pipit is built without TLS"; }
std::optional<Key256> hmac_sha256(std::string_view, std::string_view) { return std::nullopt; }
std::optional<std::string> pbkdf2_sha512(std::string_view, std::string_view, uint32_t) {
  return std::nullopt;
}
bool aes256_ctr(const Key256&, std::string_view, std::string&) { return false; }
std::optional<std::string> aes256_gcm_decrypt(const Key256&, std::string_view, std::string_view) {
  return std::nullopt;
}

std::optional<CertificateFields> parse_certificate_fields(std::string_view) { return std::nullopt; }

}  // namespace pipit::net

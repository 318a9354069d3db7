#include <algorithm>
#include <cstring>
#include <limits>

#include "transport/tls/tls_names.h"
#include "transport/tls/tls_openssl.h"
#include "transport/tls/tls_session.h"

namespace pipit::net {

using ossl::lib;

namespace {

// Returns null if the library's own error text is clear enough.
const char* fault_of_server(long judged) {
  switch (judged) {
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return kCertificateOfAnother;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      return kCertificateUntrusted;
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return kCertificateExpired;
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return kCertificateEarly;
    default:
      return nullptr;
  }
}

}  // namespace

struct TlsSession::Impl {
  std::shared_ptr<const TlsContext> context;
  ossl::Ptr<SSL> ssl;
  // The buffers of the call that is under way.
  std::string_view* in = nullptr;
  std::string* out = nullptr;
  std::string fault;
  bool client = false;

  // The BIO callbacks through which OpenSSL reads and writes.
  static int send(BIO* wire, const char* bytes, int size) {
    static_cast<Impl*>(lib.BIO_get_data(wire))->out->append(bytes, static_cast<size_t>(size));
    return size;
  }
  static int receive(BIO* wire, char* room, int size) {
    std::string_view& in = *static_cast<Impl*>(lib.BIO_get_data(wire))->in;
    lib.BIO_clear_flags(wire, BIO_FLAGS_RWS | BIO_FLAGS_SHOULD_RETRY);
    if (in.empty()) {
      lib.BIO_set_flags(wire, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY);
      return -1;
    }
    const size_t count = std::min(static_cast<size_t>(size), in.size());
    std::memcpy(room, in.data(), count);
    in.remove_prefix(count);
    return static_cast<int>(count);
  }
  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }
  static const BIO_METHOD* method() {
    static BIO_METHOD* const made = [] {
      BIO_METHOD* wire = lib.BIO_meth_new(BIO_TYPE_SOURCE_SINK, "pipit");
      lib.BIO_meth_set_write(wire, &Impl::send);
      lib.BIO_meth_set_read(wire, &Impl::receive);
      lib.BIO_meth_set_ctrl(wire, &Impl::control);
      return wire;
    }();
    return made;
  }

  // `result` is the return value of an unsuccessful OpenSSL call.
  Status status(int result);
  bool pinned() const;
};

TlsSession::Status TlsSession::Impl::status(int result) {
  const int error = lib.SSL_get_error(ssl.get(), result);
  if (error == SSL_ERROR_WANT_READ) return Status::want_input;
  if (error == SSL_ERROR_ZERO_RETURN) return Status::closed;
  fault = ossl::take_fault();
  if (const long judged = lib.SSL_get_verify_result(ssl.get()); judged == X509_V_ERR_CERT_REJECTED)
    fault = "the client's certificate is not in pinned_certs";
  else if (judged == ossl::kHasSubjectOfAuthority)
    fault =
        "certificate: it has the same subject as its CA, so it counts as self-signed; issue it "
        "with a subject of its own";
  else if (const char* const known = client ? fault_of_server(judged) : nullptr; known != nullptr)
    fault = known;
  else if (judged != X509_V_OK)
    fault = std::string("certificate: ") + lib.X509_verify_cert_error_string(judged);
  return Status::failed;
}

// Client certificates were already compared with the pins.
bool TlsSession::Impl::pinned() const {
  const std::vector<std::string>& pins = context->impl().pins;
  if (pins.empty()) return true;
  const X509* const shown = lib.SSL_get0_peer_certificate(ssl.get());
  return shown != nullptr &&
         (!client || std::find(pins.begin(), pins.end(), ossl::pin_of(shown)) != pins.end());
}

TlsSession::TlsSession(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
TlsSession::~TlsSession() = default;

std::unique_ptr<TlsSession> TlsSession::make(std::shared_ptr<const TlsContext> context) {
  auto impl = std::make_unique<Impl>();
  impl->context = std::move(context);
  impl->ssl.reset(lib.SSL_new(impl->context->impl().context.get()));
  BIO* const wire = lib.BIO_new(Impl::method());
  if (impl->ssl == nullptr || wire == nullptr) return nullptr;
  lib.BIO_set_data(wire, impl.get());
  lib.BIO_set_init(wire, 1);
  lib.SSL_set_bio(impl->ssl.get(), wire, wire);
  lib.SSL_set_accept_state(impl->ssl.get());
  return std::unique_ptr<TlsSession>(new TlsSession(std::move(impl)));
}

std::unique_ptr<TlsSession> TlsSession::make_client(std::shared_ptr<const TlsContext> context,
                                                    const std::string& host) {
  std::unique_ptr<TlsSession> session = make(std::move(context));
  if (session == nullptr) return nullptr;
  session->impl_->client = true;
  SSL* const ssl = session->impl_->ssl.get();
  lib.SSL_set_connect_state(ssl);
  if (lib.X509_VERIFY_PARAM_set1_ip_asc(lib.SSL_get0_param(ssl), host.c_str()) == 1) return session;
  lib.ERR_clear_error();
  std::string name = host;
  if (lib.X509_VERIFY_PARAM_set1_host(lib.SSL_get0_param(ssl), host.data(), host.size()) != 1 ||
      lib.SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data()) != 1)
    return nullptr;
  return session;
}

TlsSession::Status TlsSession::handshake(std::string_view& in, std::string& out) {
  impl_->in = &in;
  impl_->out = &out;
  lib.ERR_clear_error();
  if (const int result = lib.SSL_do_handshake(impl_->ssl.get()); result != 1)
    return impl_->status(result);
  if (impl_->pinned()) return Status::done;
  impl_->fault = impl_->client ? "the server's certificate is not in pinned_certs"
                               : "pinned_certs: the client sent no certificate";
  lib.SSL_shutdown(impl_->ssl.get());
  return Status::failed;
}

TlsSession::Status TlsSession::read(std::string_view& in, std::span<std::byte> room, size_t& got,
                                    std::string& out) {
  impl_->in = &in;
  impl_->out = &out;
  got = 0;
  // SSL_read() would allocate and free a record buffer only to find no input.
  if (in.empty() && lib.SSL_has_pending(impl_->ssl.get()) == 0) return Status::want_input;
  lib.ERR_clear_error();
  const int result = lib.SSL_read(
      impl_->ssl.get(), room.data(),
      static_cast<int>(std::min<size_t>(room.size(), std::numeric_limits<int>::max())));
  if (result <= 0) return impl_->status(result);
  got = static_cast<size_t>(result);
  return Status::done;
}

bool TlsSession::write(std::string_view plain, std::string& out) {
  std::string_view nothing;
  impl_->in = &nothing;
  impl_->out = &out;
  const int size = static_cast<int>(plain.size());
  if (size == 0) return true;
  const int result = lib.SSL_write(impl_->ssl.get(), plain.data(), size);
  if (result == size) return true;
  impl_->status(result);
  return false;
}

void TlsSession::close(std::string& out) {
  std::string_view nothing;
  impl_->in = &nothing;
  impl_->out = &out;
  lib.SSL_shutdown(impl_->ssl.get());
  lib.ERR_clear_error();
}

// If the client has negotiated smaller records, the library splits the data.
size_t TlsSession::max_plain() const { return kMaxRecord; }

TlsPeer TlsSession::peer() const {
  const SSL* const ssl = impl_->ssl.get();
  TlsPeer peer;
  peer.version = lib.SSL_version(ssl) == TLS1_3_VERSION ? "1.3" : "1.2";
  peer.cipher_suite = lib.SSL_CIPHER_standard_name(lib.SSL_get_current_cipher(ssl));
  const X509* const shown = lib.SSL_get0_peer_certificate(ssl);
  if (shown == nullptr) return peer;
  peer.pin = pin_text(ossl::pin_of(shown));
  peer.certificate = ossl::der_of(shown);
  // A server asks for a certificate only if it verifies it.
  if (impl_->client) return peer;
  peer.chain = ossl::Verification::of(ssl).issuers;
  peer.chain.insert(peer.chain.begin(), peer.certificate);
  return peer;
}

const std::string& TlsSession::fault() const { return impl_->fault; }

}  // namespace pipit::net

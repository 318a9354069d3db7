#include "bench/load_tls.h"

#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>

#include "bench/load_report.h"

namespace pipit::load {
namespace {

constexpr int kTlsHandshakeMs = 10'000;
constexpr size_t kTlsWriteBytes = 64 * 1024;

SSL_CTX* context() {
  static SSL_CTX* const one = SSL_CTX_new(TLS_client_method());
  if (one == nullptr) fail("no TLS context");
  return one;
}

}  // namespace

Tls::Tls(int fd) : fd_(fd), ssl_(SSL_new(context())) {
  if (ssl_ == nullptr) fail("no TLS session");
  // Browsers offer these. A system may prefer P-384, which makes a handshake several times as expensive.
  if (SSL_set1_groups_list(ssl_, "X25519:P-256") != 1) fail("no TLS groups");
  SSL_set_bio(ssl_, BIO_new_socket(fd, BIO_NOCLOSE), BIO_new(BIO_s_mem()));
  for (;;) {
    const int result = SSL_connect(ssl_);
    const bool flushed = flush();
    if (result == 1 && flushed) return;
    if (result != 1 && SSL_get_error(ssl_, result) != SSL_ERROR_WANT_READ) fail("no TLS handshake");
    const short events = flushed ? POLLIN : POLLOUT;
    pollfd descriptor{fd, events, 0};
    if (poll(&descriptor, 1, kTlsHandshakeMs) <= 0) fail("the TLS handshake takes too long");
  }
}

Tls::~Tls() { SSL_free(ssl_); }

ssize_t Tls::receive(char* bytes, size_t size) {
  const int result = SSL_read(ssl_, bytes, static_cast<int>(std::min<size_t>(size, INT_MAX)));
  if (result > 0) return result;
  const int error = SSL_get_error(ssl_, result);
  if (error == SSL_ERROR_ZERO_RETURN) return 0;
  errno = error == SSL_ERROR_WANT_READ ? EAGAIN : EPROTO;
  return -1;
}

ssize_t Tls::send(const char* bytes, size_t size) {
  if (!flush()) {
    errno = EAGAIN;
    return -1;
  }
  const int result = SSL_write(ssl_, bytes, static_cast<int>(std::min(size, kTlsWriteBytes)));
  if (result <= 0) fail("SSL_write");
  flush();
  return result;
}

bool Tls::flush() {
  char* records = nullptr;
  BIO* const made = SSL_get_wbio(ssl_);
  const long size = BIO_get_mem_data(made, &records);
  if (size > 0) out_.append(records, static_cast<size_t>(size));
  BIO_reset(made);
  while (sent_ < out_.size()) {
    const ssize_t count = ::send(fd_, out_.data() + sent_, out_.size() - sent_, MSG_NOSIGNAL);
    if (count < 0 && errno == EAGAIN) return false;
    if (count < 0 && errno != EINTR) fail(std::string("send: ") + std::strerror(errno));
    if (count > 0) sent_ += static_cast<size_t>(count);
  }
  out_.clear();
  sent_ = 0;
  return true;
}

}  // namespace pipit::load

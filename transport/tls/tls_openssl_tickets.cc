#include "transport/tls/tls_openssl_tickets.h"

#include <openssl/core_names.h>
#include <openssl/params.h>

#include <algorithm>

#include "transport/platform/random.h"
#include "transport/tls/tls_names.h"

namespace pipit::net::ossl {
namespace {

constexpr std::chrono::seconds kKeyLifetime(kTicketLifetimeS);

}  // namespace

void TicketKeys::renew(Clock::time_point now) {
  if (now_.valid && now - now_.made < kKeyLifetime) return;
  Key made;
  fill_random(made.name.data(), made.name.size());
  fill_random(made.cipher.data(), made.cipher.size());
  fill_random(made.mac.data(), made.mac.size());
  made.made = now;
  made.valid = true;
  before_ = now_;
  now_ = made;
}

int TicketKeys::prepare(unsigned char* name, unsigned char* iv, EVP_CIPHER_CTX* cipher,
                        EVP_MAC_CTX* mac, bool make) {
  Key key;
  bool newest = true;
  {
    const std::lock_guard lock(mutex_);
    const Clock::time_point now = Clock::now();
    renew(now);
    const auto named = [name](const Key& one) {
      return one.valid && std::equal(one.name.begin(), one.name.end(), name);
    };
    newest = make || named(now_);
    if (!newest && (!named(before_) || now - before_.made >= 2 * kKeyLifetime)) return 0;
    key = newest ? now_ : before_;
  }
  if (make) {
    std::array<unsigned char, 16> fresh;
    fill_random(fresh.data(), fresh.size());
    std::copy(fresh.begin(), fresh.end(), iv);
    std::copy(key.name.begin(), key.name.end(), name);
  }
  char digest[] = "SHA256";
  const std::array<OSSL_PARAM, 3> hmac = {
      lib.OSSL_PARAM_construct_octet_string(OSSL_MAC_PARAM_KEY, key.mac.data(), key.mac.size()),
      lib.OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
      lib.OSSL_PARAM_construct_end()};
  const auto init = make ? lib.EVP_EncryptInit_ex : lib.EVP_DecryptInit_ex;
  if (lib.EVP_MAC_CTX_set_params(mac, hmac.data()) != 1 ||
      init(cipher, lib.EVP_aes_256_cbc(), nullptr, key.cipher.data(), iv) != 1)
    return -1;
  return newest ? 1 : 2;
}

}  // namespace pipit::net::ossl

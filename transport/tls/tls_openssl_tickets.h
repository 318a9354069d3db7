// TicketKeys: the keys that encrypt a listener's session tickets. OpenSSL would use one key for the
// life of the process, so a leak would expose all sessions of that time.
//
// There is a new key a day; tickets of the day before still open, and are replaced. Any thread.
#pragma once
#include <array>
#include <chrono>
#include <mutex>

#include "transport/tls/tls_openssl.h"

namespace pipit::net::ossl {

class TicketKeys {
 public:
  // The callback of SSL_CTX_set_tlsext_ticket_key_evp_cb(). Prepares `cipher` and `mac` to create a
  // ticket, or to decrypt one with the key `name`. Returns 1 for success, 2 if the ticket should
  // also be renewed, 0 for an unknown key, and -1 for an error.
  int prepare(unsigned char* name, unsigned char* iv, EVP_CIPHER_CTX* cipher, EVP_MAC_CTX* mac,
              bool make);

 private:
  using Clock = std::chrono::steady_clock;
  struct Key {
    std::array<unsigned char, 16> name{};
    std::array<unsigned char, 32> cipher{}, mac{};
    Clock::time_point made;
    bool valid = false;
  };
  void renew(Clock::time_point now);

  std::mutex mutex_;
  Key now_, before_;
};

}  // namespace pipit::net::ossl

// TicketKeys: what a listener's session tickets are sealed with. OpenSSL itself would use one key for as
// long as the process lives, and who learned it could read all that was said meanwhile.
//
// There is a new key a day; tickets of the day before still open, and are replaced. Any thread.
#pragma once
#include <array>
#include <chrono>
#include <mutex>

#include "transport/tls_openssl.h"

namespace pipit::net::ossl {

class TicketKeys {
 public:
  // What SSL_CTX_set_tlsext_ticket_key_evp_cb() calls, by way of its context: prepares `cipher` and
  // `mac` to make a ticket, or to open one that bears `name`. 1: so be it; 2: and a newer ticket is due;
  // 0: nobody knows that key; -1: it failed.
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

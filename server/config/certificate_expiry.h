// Finds when the certificates of a configuration expire, for health and metrics. It reads their files. Any thread.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "pipit/options.h"

namespace pipit {

struct CertificateExpiry {
  std::string what;  // such as "An intermediate certificate of the client port"
  std::string file;
  int64_t unix_seconds = 0;
  // Health warns from this time on: during the last 14 days or the last quarter of the lifetime, whichever is shorter.
  int64_t warning_unix_seconds = 0;
};

// Adds the earliest expiry of each kind that `tls` has: certificates, their intermediates, and authorities. It skips files that
// cannot be read. A bundle of authorities counts with those that have issued these certificates, and with the one that expires
// last, so that an unused authority causes no warning. If another certificate of a kind needs an earlier warning, its entry follows.
void add_expiries(const TlsOptions& tls, const std::string& owner,
                  std::vector<CertificateExpiry>& expiries);
// The same for the outgoing connections of `options`: leaf remotes, the account resolver and OpenID providers.
void add_outgoing_expiries(const Options& options, std::vector<CertificateExpiry>& expiries);

}  // namespace pipit

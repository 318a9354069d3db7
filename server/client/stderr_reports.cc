#include "server/client/stderr_reports.h"

#include <cstdint>
#include <cstdio>
#include <utility>

#include "server/client/client_link.h"

namespace pipit {

void StderrReports::write(const Error& error, int64_t now_ns) {
  constexpr int64_t kQuietNs = 10'000'000'000;
  if (std::exchange(burst_end_ns_, now_ns + kQuietNs) < now_ns) written_ = 0;
  if ((written_ & bit_of(error.code)) != 0) return;
  written_ |= bit_of(error.code);
  // The text may quote a peer, so it loses its control characters.
  (void)std::fprintf(stderr, "pipit: %s\n", naming_subject(error.where, error.text).c_str());
}

}  // namespace pipit

// Gives a broker longer default timeouts, because a busy machine can stall a test for more than the usual 2 s.
// Linked before the library, this definition is the one that counts. A timeout that the configuration
// names stays as it is. With PIPIT_USUAL_LIMITS in the environment, all of them do.
#include <cstdint>
#include <cstdlib>

#include "pipit/options.h"
#include "server/process/adjust_options.h"

namespace pipit {

void adjust_options(Options& options) {
  if (std::getenv("PIPIT_USUAL_LIMITS") != nullptr) return;  // NOLINT(concurrency-mt-unsafe)

  // No default is longer, and a test that waits for one of these is still within its patience.
  constexpr int64_t kLongLimitNs = 30 * kNsPerSecond;
  const auto lengthen = [](int64_t& timeout_ns) {
    if (timeout_ns == 0) timeout_ns = kLongLimitNs;
  };
  bool names_tls_timeout = false;
  const auto lengthen_tls = [&](TlsOptions& tls) {
    if (tls.timeout_ns != 0) names_tls_timeout = true;
    lengthen(tls.timeout_ns);
  };

  for (TlsOptions* tls :
       {&options.tls, &options.websocket.tls, &options.mqtt.tls, &options.leafnodes.tls})
    lengthen_tls(*tls);
  for (ListenerOptions& listener : options.listeners) lengthen_tls(listener.tls);
  lengthen(options.websocket.handshake_timeout_ns);
  // Its default is a value, so a configuration that names the same 10 s cannot be told from it.
  if (options.write_deadline_ns == Options().write_deadline_ns)
    options.write_deadline_ns = kLongLimitNs;

  // The default for a login follows from the timeout of TLS. The block `mqtt` gets none, as that
  // would hide one that the configuration names for all clients.
  if (names_tls_timeout) return;
  lengthen(options.authorization.timeout_ns);
  lengthen(options.websocket.authorization.timeout_ns);
  lengthen(options.leafnodes.login_timeout_ns);
}

}  // namespace pipit

#include "server/ingress/open_addresses.h"

#include <string>

#include "server/accounts/abuse_address.h"
#include "server/broker/log.h"
#include "server/config/config_origins.h"
#include "server/ingress/listener.h"

namespace pipit {

void warn_of_open_addresses(const Options& options, const Listeners& listeners, const Log& log) {
  if (!is_loopback(options.host) && options.host != "localhost" && options.host != "[::1]") return;
  for (const Listener& listener : listeners.all()) {
    const std::string& host = host_and_port(options, listener.way()).first;
    const bool is_default = listener.way() == kLeafTcp ? host.empty() : host == "0.0.0.0";
    if (listener.port() == 0 || !is_default || position_of(options, host) != nullptr) continue;
    log.line(LogLevel::warning, "host is " + options.host + ", but " + listener.name() + " (" +
                                    std::to_string(listener.port()) +
                                    ") is open to all addresses: set its own host, too");
  }
}

}  // namespace pipit

#include "server/config/config_abuse.h"

#include <string>

#include "protocol/quote.h"
#include "server/accounts/abuse_address.h"

namespace pipit {

void validate_abuse(const Options& options, ConfigFaults& faults) {
  for (const std::string& block : options.trusted_proxies)
    if (block != kUnixPeer && !IpBlock::parse(block))
      faults.errors.push_back(error_at(
          position_of(options, options.trusted_proxies),
          proto::quoted(block) + " is neither an address nor a CIDR range such as 10.0.0.0/8"));
  for (const int64_t* limit :
       {&options.max_connections_per_address, &options.max_failed_logins_per_minute,
        &options.max_msgs_per_second, &options.max_bytes_per_second})
    if (*limit < 0)
      faults.errors.push_back(
          error_at(position_of(options, *limit), "a limit cannot be negative; use 0 for no limit"));
  // Otherwise a client could claim a different address for each connection.
  if (options.proxy_protocol && options.trusted_proxies.empty() && limits_addresses(options))
    faults.errors.push_back(
        contradiction(position_of(options, options.proxy_protocol),
                      position_of(options, options.max_connections_per_address,
                                  options.max_failed_logins_per_minute),
                      "with proxy_protocol, limits for each address need trusted_proxies"));
}

}  // namespace pipit

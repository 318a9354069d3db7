#include "server/ingress/address_slot.h"

#include <optional>

#include "protocol/errors.h"
#include "server/auth/logins.h"

namespace pipit {

void AddressSlot::enter(Reactor& reactor, std::string_view host) {
  const Settings& now = reactor.settings();
  if (counted() || !limits_addresses(now.options) || now.proxies.contain(host)) return;
  const std::optional<IpAddress> address = IpAddress::parse(host);
  if (!address) return;
  guard_ = &Logins::of(reactor.broker()).abuse;
  network_ = address->network();
  neighbours_ = guard_->enter(network_);
}

std::string AddressSlot::enter_forwarded(Reactor& reactor, const std::string& socket_host,
                                         const net::WsUpgrade& request) {
  const TrustedProxies& proxies = reactor.settings().proxies;
  if (proxies.contain(socket_host)) {
    std::string client = proxies.client_of(request.forwarded_chain);
    enter(reactor, client);
    return client;
  }
  if (counted() && !request.forwarded_chain.empty()) guard_->forwards(network_);
  // Without trusted_proxies the log shows the header, as that of nats-server does.
  return proxies.empty() ? request.forwarded_for : std::string();
}

void AddressSlot::leave() {
  if (counted()) std::exchange(guard_, nullptr)->leave(network_);
}

int64_t AddressSlot::excess(const Reactor& reactor) const {
  const int64_t max = reactor.settings().options.max_connections_per_address;
  return counted() && max > 0 ? (neighbours_ - 1) / max : 0;
}

bool AddressSlot::is_blocked(const Reactor& reactor) const {
  return failed_logins(reactor).is_blocked(reactor.now_ns());
}

FailedLogins AddressSlot::failed_logins(const Reactor& reactor) const {
  const int64_t max = reactor.settings().options.max_failed_logins_per_minute;
  return {max > 0 ? guard_ : nullptr, network_, max};
}

std::string AddressSlot::count_limit(Reactor& reactor, AbuseGuard::Limit limit) const {
  using Limit = AbuseGuard::Limit;
  const uint64_t times = Logins::of(reactor.broker()).abuse.count(limit, reactor.now_ns());
  if (times == 0) return {};
  std::string line(
      limit == Limit::connections ? proto::err::kMaxAddressConnections
      : limit == Limit::logins    ? proto::err::kMaxFailedLogins
      : limit == Limit::history
          ? "reads the same history again faster than its user's allowance permits: throttled"
          : "publishes faster than max_msgs_per_second or max_bytes_per_second allow: throttled");
  if (times > 1) line += ", and " + std::to_string(times - 1) + " times more since the last line";
  if (limit != Limit::rate && limit != Limit::history && counted() &&
      guard_->may_be_proxy(network_))
    line += ". Its requests have X-Forwarded-For: if it is a proxy, add it to trusted_proxies";
  return line;
}

}  // namespace pipit

#include "server/dial/failed_addresses.h"

#include <algorithm>

namespace pipit::web {
namespace {

// False: `addresses` does not contain `address`.
bool erase_address(Addresses& addresses, const net::SocketAddress& address) {
  const auto found = std::ranges::find_if(addresses, [&address](const net::SocketAddress& each) {
    return each.ip == address.ip && each.port == address.port && each.scope == address.scope;
  });
  if (found == addresses.end()) return false;
  addresses.erase(found);
  return true;
}

}  // namespace

void FailedAddresses::add(const net::SocketAddress& address) {
  const std::lock_guard lock(mutex_);
  if (!erase_address(failed_, address) && failed_.size() == kMaxAddresses)
    failed_.erase(failed_.begin());
  failed_.push_back(address);
}

void FailedAddresses::sort(Addresses& addresses) {
  const std::lock_guard lock(mutex_);
  for (const net::SocketAddress& each : failed_) {
    bool is_listed = false;
    while (erase_address(addresses, each)) is_listed = true;  // a hosts file may repeat an address
    if (is_listed) addresses.push_back(each);
  }
}

}  // namespace pipit::web

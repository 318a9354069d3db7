// FailedAddresses: the addresses at which recent connection attempts failed. It orders the addresses of a name, so that
// a server that accepts connections and then fails does not hide the others. Any thread.
#pragma once
#include <cstddef>
#include <mutex>

#include "server/address/name_lookup.h"

namespace pipit::web {

class FailedAddresses {
 public:
  // Beyond this number, add() forgets the oldest failure.
  static constexpr size_t kMaxAddresses = 256;

  void add(const net::SocketAddress& address);
  // Moves the failed addresses to the end, the latest failure last. The others keep their order.
  void sort(Addresses& addresses);

 private:
  std::mutex mutex_;
  Addresses failed_;  // the oldest failure first
};

}  // namespace pipit::web

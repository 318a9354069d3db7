// DescriptorReserve: keeps the highest file descriptors of the process from clients, so that a store can still open its files
// when connections have taken all others. The system hands out the lowest free number, so it is enough that listeners close
// each new connection whose number lies in the reserve. Windows has no such limit.
//
// Any thread. The reserves of several servers in one process add up, to at most a quarter of the limit.
#pragma once
#include <cstddef>

namespace pipit::net {

class DescriptorReserve {
 public:
  explicit DescriptorReserve(size_t wanted);
  ~DescriptorReserve();
  DescriptorReserve(const DescriptorReserve&) = delete;
  DescriptorReserve& operator=(const DescriptorReserve&) = delete;

  // How many of the wanted descriptors the present limit allows.
  size_t size() const;
  // True if a connection may not keep this descriptor.
  static bool contains(int fd);

 private:
  const size_t wanted_;
};

}  // namespace pipit::net

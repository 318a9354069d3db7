// A replacement for shrink_to_fit(), which libstdc++ ignores in builds without exceptions. Every folder may include this header.
#pragma once
#include <iterator>

namespace pipit {

// Moves the elements of a vector or string into an allocation of their own size. Invalidates all pointers to them.
template <class Container>
void release_spare_capacity(Container& container) {
  if (container.capacity() == container.size()) return;
  Container(std::make_move_iterator(container.begin()), std::make_move_iterator(container.end()))
      .swap(container);
}

}  // namespace pipit

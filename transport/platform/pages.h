// Memory in whole pages. Any thread.
#pragma once
#include <cstddef>

namespace pipit::net {

// Filled with zeros. A page takes no memory until it is written to. Throws std::bad_alloc.
void* map_pages(size_t bytes);
void unmap_pages(void* pages, size_t bytes);

}  // namespace pipit::net

#include <sys/mman.h>

#include <new>

#include "transport/platform/pages.h"

namespace pipit::net {

void* map_pages(size_t bytes) {
  void* const pages =
      mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (pages == MAP_FAILED) throw std::bad_alloc();
  return pages;
}

void unmap_pages(void* pages, size_t bytes) { munmap(pages, bytes); }

}  // namespace pipit::net

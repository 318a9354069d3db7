#include <windows.h>

#include <new>

#include "transport/platform/pages.h"

namespace pipit::net {

void* map_pages(size_t bytes) {
  void* const pages = VirtualAlloc(nullptr, bytes, MEM_RESERVE | MEM_COMMIT, PAGE_READWRITE);
  if (pages == nullptr) throw std::bad_alloc();
  return pages;
}

void unmap_pages(void* pages, size_t) { VirtualFree(pages, 0, MEM_RELEASE); }

}  // namespace pipit::net

// Gives the memory of a string back. Assigning an empty string, or clear(), would keep it.
#pragma once
#include <cstddef>
#include <string>

namespace pipit::net {

inline void free_text(std::string& text) { std::string().swap(text); }
// The heap memory of `text`; 0 if it is negligible. malloc may round a large block up to whole
// pages.
inline size_t text_memory(const std::string& text) {
  constexpr size_t kPage = 4096, kLargeBlock = 8 * kPage;
  const size_t size = text.capacity();
  if (size >= kLargeBlock) return (size / kPage + 1) * kPage;
  return size > sizeof(std::string) ? size : 0;
}

}  // namespace pipit::net

// Gives the memory of a string back. Assigning an empty string, or clear(), would keep it.
#pragma once
#include <cstddef>
#include <string>

namespace pipit::net {

inline void free_text(std::string& text) { std::string().swap(text); }
// What `text` has on the heap; 0 if that is next to nothing.
inline size_t text_memory(const std::string& text) {
  return text.capacity() > sizeof(std::string) ? text.capacity() : 0;
}

}  // namespace pipit::net

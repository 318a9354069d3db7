// Gives the memory of a string back. Assigning an empty string, or clear(), would keep it.
#pragma once
#include <string>

namespace pipit::net {

inline void free_text(std::string& text) { std::string().swap(text); }

}  // namespace pipit::net

// Walks through the lines of a header block.
#pragma once
#include <algorithm>
#include <cstddef>
#include <string_view>

namespace pipit::proto {

// Calls `visit` with the name and the trimmed value of each line after the first. Skips lines
// without a name. The block may be malformed.
template <class Visit>
void for_each_header(std::string_view block, const Visit& visit) {
  size_t begin = block.find("\r\n");
  while (begin != block.npos && begin + 2 < block.size()) {
    const size_t end = block.find("\r\n", begin + 2);
    const std::string_view line = block.substr(begin + 2, end - begin - 2);
    if (const size_t colon = line.find(':'); colon != line.npos && colon > 0) {
      const std::string_view value =
          line.substr(std::min(line.find_first_not_of(" \t", colon + 1), line.size()));
      visit(line.substr(0, colon), value.substr(0, value.find_last_not_of(" \t") + 1));
    }
    begin = end;
  }
}

}  // namespace pipit::proto

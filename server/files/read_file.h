// Reads small files whole: configurations, what the kernel tells in /proc and /sys.
#pragma once
#include <cstddef>
#include <string>

#include "pipit/result.h"
#include "transport/platform/file.h"

namespace pipit {

using net::read_file;
// The same for text that people and their editors save: as UTF-8, with lines that end in "\n", whether the
// file has a byte-order mark, is UTF-16 or has the line ends of Windows. Errc::invalid_argument: it is no text.
Result<std::string> read_text(const std::string& path, size_t max);

}  // namespace pipit

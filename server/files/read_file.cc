#include "server/files/read_file.h"

#include <utility>

#include "server/files/config_encoding.h"

namespace pipit {

Result<std::string> read_text(const std::string& path, size_t max) {
  auto bytes = read_file(path, max);
  if (!bytes) return bytes;
  std::string text;
  if (std::string fault = decode_config(std::move(bytes).value(), text); !fault.empty())
    return Error{Errc::invalid_argument, 0, "read", std::move(fault)};
  if (const size_t nul = text.find('\0'); nul != std::string::npos) {
    size_t size = 0;
    return Error{Errc::invalid_argument, 0, "read",
                 character_fault(std::string_view(text).substr(nul), size)};
  }
  return text;
}

}  // namespace pipit

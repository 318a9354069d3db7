#include "protocol/credentials_file.h"

#include <algorithm>

#include "protocol/ascii.h"

namespace pipit::proto {

CredentialsFile read_credentials(std::string_view text) {
  CredentialsFile file;
  std::string* block = nullptr;
  for (std::string_view rest = text; !rest.empty();) {
    const size_t end = std::min(rest.find('\n'), rest.size());
    const std::string_view line = trimmed(rest.substr(0, end));
    rest.remove_prefix(std::min(end + 1, rest.size()));
    if (!line.starts_with("---")) {
      if (block != nullptr && line.find_first_of("#* ") == line.npos) *block += line;
    } else if (block == nullptr) {
      block = file.jwt.empty() ? &file.jwt : &file.seed;
    } else if (file.seed.empty()) {
      block = nullptr;
    } else {
      break;
    }
  }
  if (file.jwt.empty()) file.jwt = trimmed(text);
  return file;
}

}  // namespace pipit::proto

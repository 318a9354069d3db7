#include "server/broker/log.h"

#include <cstddef>
#include <string>

#include "protocol/quote.h"

namespace pipit {
namespace {

// The size of the control character or line separator with which the non-empty `text` begins, or 0.
size_t control_character_size(std::string_view text) {
  const auto byte = [text](size_t i) { return static_cast<unsigned char>(text[i]); };
  if (byte(0) < 0x20 || byte(0) == 0x7f) return 1;
  if (byte(0) == 0xc2 && text.size() > 1 && byte(1) >= 0x80 && byte(1) <= 0x9f) return 2;
  return byte(0) == 0xe2 && (text.starts_with("\u2028") || text.starts_with("\u2029")) ? 3 : 0;
}

}  // namespace

void Log::write_escaped(LogLevel level, std::string_view text) const {
  std::string escaped;  // stays empty for an ordinary line, which is not copied
  for (size_t at = 0; at < text.size();) {
    const size_t size = control_character_size(text.substr(at));
    if (size == 0) {
      ++at;
      continue;
    }
    escaped.append(text.substr(0, at));
    proto::append_escaped(escaped, text.substr(at, size));
    text.remove_prefix(at + size);
    at = 0;
  }
  sink_(level, escaped.empty() ? text : std::string_view(escaped.append(text)));
}

}  // namespace pipit

#include "server/config/version.h"

#include <charconv>

namespace pipit {

std::optional<std::array<int, 3>> parse_version(std::string_view text) {
  if (text.starts_with('v')) text.remove_prefix(1);
  std::array<int, 3> parts{};
  for (size_t i = 0; i < parts.size(); ++i) {
    const char* const end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data(), end, parts[i]);
    if (error != std::errc() || parts[i] < 0) return std::nullopt;
    text.remove_prefix(static_cast<size_t>(rest - text.data()));
    const bool last = i + 1 == parts.size();
    if (!last && !text.starts_with('.')) return std::nullopt;
    if (!last) text.remove_prefix(1);
  }
  if (!text.empty() && text.front() != '-' && text.front() != '+') return std::nullopt;
  return parts;
}

}  // namespace pipit

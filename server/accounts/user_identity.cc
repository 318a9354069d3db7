#include "server/accounts/user_identity.h"

#include <cstddef>
#include <cstdint>

#include "protocol/ascii.h"

namespace pipit {
namespace {

// The number of bytes of the control character or the non-ASCII space with which `text` begins; 0: it begins with neither.
// JavaScript and Python trim these from a header value.
size_t invisible_prefix(std::string_view text) {
  const auto first = static_cast<uint8_t>(text.front());
  if (first < ' ' || first == 0x7f) return 1;
  if (first < 0x80) return 0;
  for (const std::string_view space :
       {"\u0085", "\u00a0", "\u1680", "\u2028", "\u2029", "\u202f", "\u205f", "\u3000", "\ufeff"})
    if (text.starts_with(space)) return space.size();
  const std::string_view character = text.substr(0, 3);
  return character >= "\u2000" && character <= "\u200a" ? character.size() : 0;
}

}  // namespace

std::string identity_of(std::string_view issuer, std::string_view name) {
  if (name.empty()) return {};
  std::string identity(issuer);
  if (!issuer.empty()) identity += '#';
  size_t escaped_to = 0;
  for (size_t i = 0; i < name.size(); ++i) {
    if (i >= escaped_to) escaped_to = i + invisible_prefix(name.substr(i));
    const bool is_outer_blank = name[i] == ' ' && (i == 0 || i + 1 == name.size());
    if (i < escaped_to || is_outer_blank || (name[i] == '%' && !issuer.empty()))
      proto::append_percent_escape(identity, name[i]);
    else
      identity += name[i];
  }
  return identity;
}

}  // namespace pipit

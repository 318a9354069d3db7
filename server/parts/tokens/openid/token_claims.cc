#include "server/parts/tokens/openid/token_claims.h"

#include <algorithm>

#include "protocol/decimal.h"
#include "protocol/quote.h"

namespace pipit::openid {
namespace {

using proto::JsonReader;
using proto::JsonText;

std::string unquoted(const std::string& value) {
  std::string text;
  JsonReader(value, false).read(text);
  return text;
}

// Returns nullopt for null, objects and arrays.
std::optional<std::string> as_text(const std::string& value) {
  switch (value.front()) {
    case '"':
      return unquoted(value);
    case 'n':
    case '{':
    case '[':
      return std::nullopt;
    default:
      return value;
  }
}

}  // namespace

std::optional<TokenClaims> TokenClaims::parse(std::string_view json) {
  const proto::JsonScan scan = proto::scan_json(json);
  if (scan.end != proto::JsonScan::End::value ||
      !std::all_of(json.begin() + static_cast<std::ptrdiff_t>(scan.size), json.end(),
                   proto::is_json_blank))
    return std::nullopt;
  JsonReader reader(json.substr(0, scan.size), false);
  TokenClaims claims;
  if (reader.is_null()) return std::nullopt;
  reader.read(claims.members_);
  if (!reader.fault().empty()) return std::nullopt;
  return claims;
}

TokenClaims::Values TokenClaims::find(std::string_view name) const {
  const auto found = members_.find(name);
  if (found == members_.end()) {
    for (size_t dot = name.find('.'); dot != std::string_view::npos;
         dot = name.find('.', dot + 1)) {
      const auto outer = members_.find(name.substr(0, dot));
      if (outer == members_.end()) continue;
      const std::optional<TokenClaims> inner = parse(outer->second.text);
      if (!inner) continue;
      if (Values values = inner->find(name.substr(dot + 1));
          !values.texts.empty() || values.is_empty_list)
        return values;
    }
    return {};
  }
  const std::string& value = found->second.text;
  Values values;
  if (value.front() != '[') {
    if (std::optional<std::string> one = as_text(value)) values.texts.push_back(std::move(*one));
    return values;
  }
  values.is_list = true;
  std::vector<JsonText> items;
  JsonReader(value, false).read(items);
  values.is_empty_list = items.empty();
  for (const JsonText& item : items)
    if (std::optional<std::string> one = as_text(item.text))
      values.texts.push_back(std::move(*one));
  return values;
}

std::optional<std::string> TokenClaims::text(std::string_view name) const {
  const auto found = members_.find(name);
  if (found == members_.end() || found->second.text.front() != '"') return std::nullopt;
  return unquoted(found->second.text);
}

std::string TokenClaims::json(std::string_view name) const {
  if (const auto found = members_.find(name); found != members_.end()) return found->second.text;
  for (size_t dot = name.find('.'); dot != std::string_view::npos; dot = name.find('.', dot + 1)) {
    const auto outer = members_.find(name.substr(0, dot));
    if (outer == members_.end()) continue;
    const std::optional<TokenClaims> inner = parse(outer->second.text);
    if (std::string value = inner ? inner->json(name.substr(dot + 1)) : ""; !value.empty())
      return value;
  }
  return {};
}

std::optional<double> TokenClaims::time(std::string_view name) const {
  const auto found = members_.find(name);
  if (found == members_.end()) return std::nullopt;
  return proto::parse_decimal(found->second.text);
}

std::string TokenClaims::fault_of(std::string_view name, std::string_view expected) const {
  if (json(name).empty()) return "the token has no claim " + proto::quoted(name);
  return "the claim " + proto::quoted(name) + " must be " + std::string(expected);
}

}  // namespace pipit::openid

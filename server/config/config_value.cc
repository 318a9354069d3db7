#include "server/config/config_value.h"

#include <charconv>
#include <optional>
#include <unordered_map>

#include "pipit/result.h"
#include "protocol/ascii.h"
#include "protocol/checked.h"
#include "protocol/decimal.h"

namespace pipit {
namespace {

using proto::is_digit;

// The factor of a size suffix, 0 if it is none. k is 1000, kb and ki and kib are 1024.
int64_t suffix_factor(std::string_view suffix) {
  if (suffix.empty()) return 1;
  constexpr std::string_view kLetters = "kmgtpe";
  const std::string s = proto::lowered(suffix);
  const size_t power = kLetters.find(s[0]);
  if (power == std::string_view::npos) return 0;
  const std::string_view rest = std::string_view(s).substr(1);
  if (!rest.empty() && rest != "b" && rest != "i" && rest != "ib") return 0;
  int64_t factor = 1;
  for (size_t i = 0; i <= power; ++i) factor *= rest.empty() ? 1000 : 1024;
  return factor;
}

std::optional<bool> as_boolean(std::string_view text) {
  if (text.size() > std::string_view("false").size()) return std::nullopt;
  const std::string s = proto::lowered(text);
  if (s == "true" || s == "yes" || s == "on") return true;
  if (s == "false" || s == "no" || s == "off") return false;
  return std::nullopt;
}

bool is_datetime(std::string_view text) {
  constexpr std::string_view kForm = "dddd-dd-ddTdd:dd:ddZ";
  if (text.size() != kForm.size()) return false;
  for (size_t i = 0; i < text.size(); ++i)
    if (kForm[i] == 'd' ? !is_digit(text[i]) : text[i] != kForm[i]) return false;
  return true;
}

}  // namespace

const ConfigEntry* ConfigValue::find(std::string_view key) const {
  for (auto it = entries.rbegin(); it != entries.rend(); ++it)
    if (it->key == key) return &*it;
  return nullptr;
}

ConfigEntry* ConfigValue::find(std::string_view key) {
  return const_cast<ConfigEntry*>(static_cast<const ConfigValue*>(this)->find(key));
}

std::vector<const ConfigEntry*> ConfigValue::distinct() const {
  std::vector<const ConfigEntry*> list;
  list.reserve(entries.size());
  if (entries.size() <= kFew) {
    for (const ConfigEntry& entry : entries)
      if (find(entry.key) == &entry) list.push_back(&entry);
    return list;
  }
  std::unordered_map<std::string_view, const ConfigEntry*> last;
  for (const ConfigEntry& entry : entries) last[entry.key] = &entry;
  for (const ConfigEntry& entry : entries)
    if (last[entry.key] == &entry) list.push_back(&entry);
  return list;
}

bool ConfigValue::take_type_of_word() {
  PIPIT_ASSERT(!text.empty());
  const std::string_view word = text;
  if (const auto yes = as_boolean(word)) {
    type = Type::boolean;
    boolean = *yes;
    return true;
  }
  type = Type::string;
  if (is_datetime(word)) {
    type = Type::datetime;
    return true;
  }
  const size_t sign = word[0] == '-' ? 1 : 0;
  size_t digits = sign;
  while (digits < word.size() && is_digit(word[digits])) ++digits;
  if (digits == sign) return true;
  if (digits < word.size() && word[digits] == '.') {
    size_t end = digits + 1;
    while (end < word.size() && is_digit(word[end])) ++end;
    if (end != word.size() || end == digits + 1) return true;
    type = Type::real;
    const std::optional<double> parsed = proto::parse_decimal(word);
    real = parsed.value_or(0);
    return parsed.has_value();
  }
  const int64_t factor = suffix_factor(word.substr(digits));
  if (factor == 0) return true;
  int64_t number = 0;
  const auto [end, status] = std::from_chars(word.data(), word.data() + digits, number);
  const auto product = proto::checked_product(number, factor);
  if (status != std::errc() || !product) return false;
  integer = *product;
  type = Type::integer;
  return true;
}

}  // namespace pipit

// ConfigValue: one value of a configuration file and where it stood.
#pragma once
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

namespace pipit {

// The names of the files that a configuration consists of. Positions point to them: there are several for each
// line.
using ConfigFiles = std::deque<std::string>;

struct ConfigPosition {
  const std::string* file = nullptr;  // null: none
  uint32_t line = 0, column = 0;
  // "file:line:column"
  std::string text() const {
    return (file == nullptr ? std::string() : *file) + ":" + std::to_string(line) + ":" +
           std::to_string(column);
  }
  // "file:line:column: what"
  std::string error(std::string_view what) const { return text() + ": " + std::string(what); }
};

struct ConfigEntry;

struct ConfigValue {
  enum class Type : uint8_t { null, boolean, integer, real, string, datetime, array, map };

  Type type = Type::null;
  bool boolean = false;
  bool is_from_variable = false;  // written as $NAME
  union {
    int64_t integer = 0;
    double real;
  };
  std::string text;                  // string, datetime
  std::vector<ConfigValue> items;    // array
  std::vector<ConfigEntry> entries;  // map, in order; of equal keys the last one counts
  ConfigPosition at;

  // The last entry with exactly this key.
  const ConfigEntry* find(std::string_view key) const;
  ConfigEntry* find(std::string_view key);
  // The entries that count, in order: the last one of each key.
  std::vector<const ConfigEntry*> distinct() const;
  // The same without a list of them: `visit(entry)` for each.
  template <class Visit>
  void each_distinct(const Visit& visit) const;

  // `text` is a word without quotes: a boolean, a number with or without a size suffix, a time, or
  // else a string. False: an integer out of range. Requires: not empty.
  bool take_type_of_word();

 private:
  static constexpr size_t kFew = 32;  // entries, to compare each with each
};

struct ConfigEntry {
  std::string key;
  ConfigValue value;  // its place is that of the key
  bool used_as_variable = false;
};

template <class Visit>
void ConfigValue::each_distinct(const Visit& visit) const {
  if (entries.size() > kFew) {
    for (const ConfigEntry* const entry : distinct()) visit(*entry);
    return;
  }
  for (const ConfigEntry& entry : entries)
    if (find(entry.key) == &entry) visit(entry);
}

}  // namespace pipit

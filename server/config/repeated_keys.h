// Of two equal keys in one block, only the last counts, as in nats-server. A pasted block can therefore replace an earlier one.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "server/config/config_value.h"

namespace pipit {

// Adds a notice with both positions for each replaced setting in `root`, at most 20. Variables that were used, and repetitions
// of the same value, cause none. A notice contains no value, because that may be a secret.
void report_repeated_keys(const ConfigValue& root, std::vector<std::string>& notices);

// Finds the scalar settings of one block that replace each other under different keys: aliases, and keys that differ in case.
class ScalarSettings {
 public:
  struct Setting {
    const ConfigEntry* entry;
    std::string_view name;  // its key in lower case
    const void* field;      // the only option that it has set; null: unknown
  };
  // Adds a notice if `setting` replaces an earlier one with another value.
  void add(const Setting& setting, std::vector<std::string>& notices);

 private:
  std::vector<Setting> all_;
};

// The text of such a notice.
std::string replacement_notice(const ConfigEntry& earlier, const ConfigEntry& later);

}  // namespace pipit

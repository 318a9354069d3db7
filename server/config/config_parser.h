// ConfigParser: the text of a nats-server configuration file -> a tree of values.
//
// The grammar is nats-server's: `key = value`, `key: value` or `key value`; maps, arrays, integers
// with size suffixes, strings, raw blocks in parentheses, includes, variables from enclosing maps
// or the environment. What the tree means is config.cc's business.
#pragma once
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/config/config_value.h"

namespace pipit {

class ConfigParser {
 public:
  static constexpr size_t kMaxFile = 64 * 1024 * 1024;
  static constexpr int kMaxDepth = 64;
  static constexpr int kMaxIncludes = 16;  // one inside the other

  // `files` outlives the positions in the tree. The faults found, the first of which ends the parsing, and what
  // is worth a word though the text is taken.
  ConfigParser(ConfigFiles& files, std::vector<std::string>& errors,
               std::vector<std::string>& notices)
      : names_(files), errors_(errors), notices_(notices) {}

  // False, and at least one error, if the text is no configuration.
  bool parse_file(const std::string& path, ConfigValue& root);
  bool parse_text(std::string text, const std::string& name, const std::string& folder,
                  ConfigValue& root);

  // The strings that were read from the environment, by variable.
  const std::map<std::string, std::string>& environment_texts() const { return environment_texts_; }

 private:
  friend class ConfigText;
  bool decode(std::string bytes, const std::string& name, std::string& text);

  ConfigFiles& names_;
  std::vector<std::string>& errors_;
  std::vector<std::string>& notices_;
  std::vector<ConfigValue*> scopes_;      // enclosing maps, outermost first
  std::vector<std::string> files_;        // being included
  std::vector<std::string> environment_;  // variables being resolved from it
  std::map<std::string, std::string> environment_texts_;
};

}  // namespace pipit

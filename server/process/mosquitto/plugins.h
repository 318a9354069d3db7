// Plugins: the plugins that a mosquitto.conf loads, and the listeners that use them.
//
// Two that come with Mosquitto 2.1 read a password file and an ACL file, and a third one stores sessions. They are known by
// the names of their libraries. Any other plugin may decide about logins, so nobody is let in where it applies.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/process/mosquitto/mosquitto_config.h"
#include "server/process/mosquitto/source_files.h"

namespace pipit::mosquitto {

class Plugins {
 public:
  enum class Kind : uint8_t { password_file, acl_file, store, unknown };

  explicit Plugins(SourceFiles& files) : files_(files) {}

  // Each returns the number of the plugin, to which the following options belong. `name` may be empty.
  size_t load(const SourceLine& line, std::string_view name, std::string_view library);
  // Returns nullopt if no plugin has this name.
  std::optional<size_t> select(std::string_view name);
  // A line `plugin_opt_NAME`, `auth_opt_NAME` or `auth_plugin_deny_special_chars`.
  void take_option(const SourceLine& line);

  // Call these after the last line.
  // Adds the effect of the plugins that `security` names.
  void apply(Security& security) const;
  bool has(Kind kind) const;

 private:
  struct Plugin {
    std::string place, name;
    Kind kind = Kind::unknown;
    std::string file = {};  // the password or ACL file that the plugin reads
  };

  SourceFiles& files_;
  std::vector<Plugin> plugins_;
  std::optional<size_t> current_;
};

}  // namespace pipit::mosquitto

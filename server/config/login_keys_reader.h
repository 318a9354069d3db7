// LoginKeysReader reads the keys that an entry of `users` and an `openid` block have in common.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "server/config/config_reader.h"

namespace pipit {

class LoginKeysReader : protected ConfigReader {
 protected:
  using ConfigReader::ConfigReader;

  // Returns `table` with the handlers of these keys. They write to the User or OpenIdProvider that `target` points to when they
  // run, so the variable `target` must outlive the table.
  template <class Target>
  Table with_login_keys(Target*& target, Table table) {
    table["max_msgs_per_second"] = [this, &target](const ConfigValue& v) {
      integer(target->max_msgs_per_second, 0, kNsPerSecond)(v);
    };
    table["max_bytes_per_second"] = [this, &target](const ConfigValue& v) {
      integer(target->max_bytes_per_second, 0, int64_t{1} << 40)(v);
    };
    for (const char* name : {"allowed_connection_types", "connection_types", "clients"})
      table[name] = [this, &target](const ConfigValue& v) {
        connection_types(v, target->connection_types);
      };
    return table;
  }

 private:
  void connection_types(const ConfigValue& v, std::vector<std::string>& out);
};

}  // namespace pipit

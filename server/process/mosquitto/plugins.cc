#include "server/process/mosquitto/plugins.h"

#include <algorithm>

namespace pipit::mosquitto {

size_t Plugins::load(const SourceLine& line, std::string_view name, std::string_view library) {
  library.remove_prefix(library.find_last_of("/\\") + 1);
  library = library.substr(0, library.rfind('.'));
  const Kind kind = library == "mosquitto_password_file"    ? Kind::password_file
                    : library == "mosquitto_acl_file"       ? Kind::acl_file
                    : library == "mosquitto_persist_sqlite" ? Kind::store
                                                            : Kind::unknown;
  if (kind == Kind::unknown)
    files_.warn(line.place, "this plugin is left out: Pipit has no plugins");
  plugins_.push_back({line.place, std::string(name), kind});
  current_ = plugins_.size() - 1;
  return plugins_.size() - 1;
}

std::optional<size_t> Plugins::select(std::string_view name) {
  current_.reset();
  for (size_t i = 0; i < plugins_.size() && !current_ && !name.empty(); ++i)
    if (plugins_[i].name == name) current_ = i;
  return current_;
}

void Plugins::take_option(const SourceLine& line) {
  const auto [key, value] = split_word(line.text);
  const std::string left_out = std::string(key) + " is left out: ";
  if (!current_ || plugins_[*current_].kind == Kind::unknown)
    return files_.warn(line.place, left_out + "Pipit has no plugins");
  Plugin& plugin = plugins_[*current_];
  if (plugin.kind == Kind::store)
    return files_.note(line.place, left_out + "Pipit has its own store");
  if (is_one_of(key, plugin.kind == Kind::acl_file
                         ? "plugin_opt_acl_file auth_opt_acl_file"
                         : "plugin_opt_password_file auth_opt_password_file")) {
    plugin.file = value.empty() ? std::string() : files_.locate(line, value);
  } else if (key == "auth_plugin_deny_special_chars") {
    files_.note(line.place, left_out + "a name or id with a wildcard never stands for %u or %c");
  } else {
    plugin.kind = Kind::unknown;
    files_.warn(line.place, left_out + "it may restrict what its plugin allows");
  }
}

void Plugins::apply(Security& security) const {
  for (const size_t number : security.plugins) {
    const Plugin& plugin = plugins_[number];
    if (plugin.kind == Kind::store) continue;
    std::string& file = plugin.kind == Kind::acl_file ? security.acl_file : security.password_file;
    const std::string_view fault =
        plugin.kind == Kind::unknown           ? "cannot tell which clients this plugin admits"
        : plugin.file.empty()                  ? "finds no file for this plugin"
        : !file.empty() && file != plugin.file ? "reads only one such file for a listener"
                                               : "";
    if (fault.empty()) {
      file = plugin.file;
      continue;
    }
    security.is_unknown = true;
    files_.warn(plugin.place,
                std::string("Pipit ").append(fault).append(", so it rejects all clients there"));
  }
}

bool Plugins::has(Kind kind) const {
  return std::ranges::find(plugins_, kind, &Plugin::kind) != plugins_.end();
}

}  // namespace pipit::mosquitto

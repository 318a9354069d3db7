// ConfigReader: the values of a configuration tree -> fields, by type. Every fault is kept with its
// place, none stops the rest. config.cc and config_tls.cc say which key is which field.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "protocol/go_duration.h"
#include "server/config/config_advice.h"
#include "server/config/config_origins.h"

namespace pipit {

// Whether a value is empty or says that it is off.
bool asks_for_nothing(const ConfigValue& v);

class ConfigReader {
 protected:
  using Type = ConfigValue::Type;
  using Handler = std::function<void(const ConfigValue&)>;
  using Table = std::map<std::string_view, Handler>;

  void error(const ConfigPosition& at, std::string_view text) {
    faults_.errors.push_back(at.error(text));
  }
  // Each key of `map` to its handler, or to an error: what is `not_built` is refused unless it is
  // switched off.
  void walk(const ConfigValue& map, const Table& table, std::span<const std::string_view> not_built,
            std::string_view block);

  bool expect(const ConfigValue& v, Type type);
  // Errors that are found later shall know where `field` stood, too.
  void note(const void* field, const ConfigPosition& at);
  template <class T>
  void set(T& field, std::type_identity_t<T> value, const ConfigPosition& at) {
    field = std::move(value);
    note(&field, at);
  }
  // Reserves room for `count` more elements. Those that an alias of the key has added keep their positions.
  template <class T>
  void make_room(std::vector<T>& list, size_t count) {
    const auto from = reinterpret_cast<uintptr_t>(list.data());
    list.reserve(list.size() + count);
    if (!list.empty()) origins_.move_notes(from, list.size() * sizeof(T), list.data());
  }
  Handler text(std::string& out) {
    return [this, &out](const ConfigValue& v) {
      if (expect(v, Type::string)) set(out, v.text, v.at);
    };
  }
  // A user name, password or token. An empty one, as from an unset variable, would turn its check off.
  Handler credential(std::string& out);
  Handler boolean(bool& out) {
    return [this, &out](const ConfigValue& v) {
      if (expect(v, Type::boolean)) set(out, v.boolean, v.at);
    };
  }
  template <class T>
  Handler integer(T& out, int64_t low, int64_t high) {
    return [this, &out, low, high](const ConfigValue& v) {
      if (!expect(v, Type::integer)) return;
      if (v.integer < low || v.integer > high)
        return error(v.at,
                     "must be between " + std::to_string(low) + " and " + std::to_string(high));
      set(out, static_cast<T>(v.integer), v.at);
    };
  }
  // "1h30m", at least `low`.
  Handler duration(int64_t& out, int64_t low = 0) {
    return [this, &out, low](const ConfigValue& v) {
      if (!expect(v, Type::string)) return;
      const auto ns = proto::parse_go_duration(v.text);
      if (!ns) return error(v.at, "\"" + v.text + "\" is not a duration" + duration_advice(v.text));
      if (*ns < low)
        return error(v.at, "must not be less than " + std::to_string(low / kNsPerSecond) + "s");
      set(out, *ns, v.at);
    };
  }
  // A duration, or a number of seconds.
  Handler seconds(int64_t& out) {
    return [this, &out](const ConfigValue& v) {
      if (v.type != Type::integer && v.type != Type::real) return duration(out)(v);
      if (has_size_suffix(v)) faults_.notices.push_back(v.at.error(unquoted(v)));
      set_seconds(out, v);
    };
  }
  // A duration. An integer of seconds works as well, with a warning.
  Handler quoted_duration(int64_t& out) {
    return [this, &out](const ConfigValue& v) {
      if (v.type != Type::integer) return duration(out)(v);
      faults_.warnings.push_back(v.at.error(
          has_size_suffix(v) ? unquoted(v)
                             : "an integer of seconds should be converted to a duration"));
      set_seconds(out, v);
    };
  }
  Handler write_timeout(WriteTimeout& out);
  Handler listen(std::string& host, int& port) {
    return [this, &host, &port](const ConfigValue& v) { endpoint(v, host, port); };
  }
  void endpoint(const ConfigValue& v, std::string& host, int& port);
  void set_seconds(int64_t& out, const ConfigValue& v);
  // True for an integer such as `2m` without quotes, which means two million.
  static bool has_size_suffix(const ConfigValue& v);
  // The warning about such an integer where a duration is expected.
  static std::string unquoted(const ConfigValue& v);
  void strings(const ConfigValue& v, std::vector<std::string>& out);

  ConfigReader(ConfigOrigins& origins, ConfigFaults& faults) : origins_(origins), faults_(faults) {}

  ConfigOrigins& origins_;  // whose options are being read
  ConfigFaults& faults_;
};

}  // namespace pipit

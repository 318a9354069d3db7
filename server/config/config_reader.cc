#include "server/config/config_reader.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "protocol/ascii.h"
#include "server/address/host_port.h"
#include "server/config/repeated_keys.h"
#include "transport/shown_path.h"

namespace pipit {
namespace {

using Type = ConfigValue::Type;

const char* type_name(Type type) {
  switch (type) {
    case Type::null:
      return "nothing";
    case Type::boolean:
      return "a boolean";
    case Type::integer:
      return "an integer";
    case Type::real:
      return "a float";
    case Type::string:
      return "a string";
    case Type::datetime:
      return "a date";
    case Type::array:
      return "an array";
    case Type::map:
      return "a map";
  }
  return "";
}

bool contains(std::span<const std::string_view> list, std::string_view name) {
  return std::find(list.begin(), list.end(), name) != list.end();
}

// The option that was noted after the first `count`; null: none or several were. Handlers also note local variables, whose
// addresses are reused, so only fields inside `origins` count.
const void* only_field_since(const ConfigOrigins& origins, size_t count) {
  if (origins.noted.size() != count + 1) return nullptr;
  const void* const field = origins.noted.back().field;
  const uintptr_t offset =
      reinterpret_cast<uintptr_t>(field) - reinterpret_cast<uintptr_t>(&origins);
  return offset < sizeof origins ? field : nullptr;
}

}  // namespace

bool asks_for_nothing(const ConfigValue& v) {
  if (v.type == Type::boolean) return !v.boolean;
  if (v.type == Type::integer) return v.integer == 0;
  if (v.type == Type::array) return v.items.empty();
  if (v.type == Type::string)
    return proto::lowered(v.text) == "disabled" || proto::lowered(v.text) == "disable";
  if (v.type != Type::map) return false;
  for (const ConfigEntry& e : v.entries)
    if (const std::string key = proto::lowered(e.key); key == "enabled" || key == "enable")
      return e.value.type == Type::boolean && !e.value.boolean;
  return v.entries.empty();
}

ConfigReader::Handler ConfigReader::credential(std::string& out) {
  return [this, &out](const ConfigValue& v) {
    if (!expect(v, Type::string)) return;
    if (v.text.empty())
      error(v.at,
            "a user name, password or token cannot be empty; set a value or its variable, or "
            "remove the key");
    set(out, v.text, v.at);
  };
}

ConfigReader::Handler ConfigReader::write_timeout(WriteTimeout& out) {
  return [this, &out](const ConfigValue& v) {
    if (!expect(v, Type::string)) return;
    if (v.text == "default") return set(out, WriteTimeout::standard, v.at);
    if (v.text == "close") return set(out, WriteTimeout::close, v.at);
    if (v.text == "retry") return set(out, WriteTimeout::retry, v.at);
    error(v.at, R"(write_timeout must be "default", "close" or "retry")");
  };
}

bool ConfigReader::expect(const ConfigValue& v, Type type) {
  if (v.type == type) return true;
  error(v.at, std::string("expected ") + type_name(type) + ", found " + type_name(v.type) +
                  type_advice(v, type));
  return false;
}

void ConfigReader::note(const void* field, const ConfigPosition& at) {
  origins_.noted.push_back({field, at});
}

void ConfigReader::walk(const ConfigValue& map, const Table& table,
                        std::span<const std::string_view> not_built, std::string_view block) {
  ScalarSettings scalars;
  map.each_distinct([&](const ConfigEntry& entry) {
    auto found = table.find(entry.key);  // most keys are written small
    if (found == table.end()) found = table.find(proto::lowered(entry.key));
    if (found != table.end()) {
      const size_t noted = origins_.noted.size();
      found->second(entry.value);
      if (entry.value.type < Type::array && !entry.used_as_variable)
        scalars.add({&entry, found->first, only_field_since(origins_, noted)}, faults_.notices);
    } else if (contains(not_built, proto::lowered(entry.key))) {
      if (asks_for_nothing(entry.value)) return;
      error(entry.value.at, "\"" + entry.key + "\"" + (block.empty() ? "" : " in ") +
                                std::string(block) + " is not supported" +
                                unsupported_key_advice(entry.key));
    } else if (!entry.used_as_variable) {
      std::vector<std::string_view> known;
      for (const auto& row : table) known.push_back(row.first);
      error(entry.value.at, "unknown field \"" + net::shown_url(entry.key) + "\"" +
                                unknown_key_advice(entry.key, block, known));
    }
  });
}

void ConfigReader::endpoint(const ConfigValue& v, std::string& host, int& port) {
  if (v.type == Type::integer) {
    if (v.integer < -1 || v.integer > 65535) return error(v.at, "no such port");
    set(port, static_cast<int>(v.integer), v.at);
    return;
  }
  if (!expect(v, Type::string)) return;
  const auto address = parse_host_port(v.text);
  if (!address || !address->port)
    return error(v.at,
                 "could not parse address \"" + net::shown_url(v.text) + "\": expected host:port");
  set(host, address->host, v.at);
  set(port, *address->port, v.at);
}

void ConfigReader::set_seconds(int64_t& out, const ConfigValue& v) {
  const double given = v.type == Type::integer ? static_cast<double>(v.integer) : v.real;
  if (given < 0 || given > 1e9) return error(v.at, "the number of seconds is out of range");
  set(out, static_cast<int64_t>(given * 1e9), v.at);
}

bool ConfigReader::has_size_suffix(const ConfigValue& v) {
  return v.type == Type::integer && !v.text.empty() && !proto::is_digit(v.text.back());
}

std::string ConfigReader::unquoted(const ConfigValue& v) {
  return v.text + " without quotes is " + std::to_string(v.integer) + " seconds; a duration is \"" +
         v.text + "\"";
}

void ConfigReader::strings(const ConfigValue& v, std::vector<std::string>& out) {
  std::vector<std::string> all;
  if (v.type == Type::string) {
    all.push_back(v.text);
  } else if (expect(v, Type::array)) {
    for (const ConfigValue& item : v.items)
      if (expect(item, Type::string)) all.push_back(item.text);
  }
  set(out, std::move(all), v.at);
}

}  // namespace pipit

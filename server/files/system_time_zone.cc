#include "server/files/system_time_zone.h"

#include <string>

#include "server/files/read_file.h"
#include "transport/platform/system_data.h"

namespace pipit {
namespace {

using proto::TimeZone;

std::optional<TimeZone> zone_in(const std::string& path) {
  constexpr size_t kBytesMax = 256 * 1024;
  const auto bytes = read_file(path, kBytesMax);
  return bytes ? TimeZone::parse(bytes.value()) : std::nullopt;
}

std::optional<TimeZone> zone_named(std::string_view name) {
  const std::string folder = net::time_zone_folder();
  if (folder.empty() || !proto::is_time_zone_name(name)) return std::nullopt;
  return zone_in(folder + '/' + std::string(name));
}

}  // namespace

// As the C library reads TZ: a name or a path, with or without a colon before it, or the rules themselves.
TimeZone local_time_zone(const char* variable, const std::string& localtime) {
  if (variable == nullptr) return zone_in(localtime).value_or(TimeZone());
  std::string_view said = variable;
  if (said.starts_with(':')) said.remove_prefix(1);
  if (said.starts_with('/')) return zone_in(std::string(said)).value_or(TimeZone());
  if (const std::optional<TimeZone> named = zone_named(said)) return *named;
  return TimeZone::of_rules(said).value_or(TimeZone());
}

std::optional<TimeZone> system_time_zone(std::string_view name) {
  if (name == "UTC") return TimeZone();
  if (name != "Local") return zone_named(name);
  const std::optional<std::string> setting = net::local_time_zone_setting();
  return local_time_zone(setting ? setting->c_str() : nullptr, "/etc/localtime");
}

}  // namespace pipit

// Suggests remedies for mistakes in a configuration or command line. Each function returns a suffix
// for the error text that begins with "; ", or an empty string. Pure.
#pragma once
#include <span>
#include <string>
#include <string_view>

#include "server/config/config_value.h"

namespace pipit {

// Suggests the entry of `known` that `word` seems to misspell, preceded by `prefix`.
std::string spelling_advice(std::string_view word, std::span<const std::string_view> known,
                            std::string_view prefix = {});
// `known` are the keys of `block`, which is empty for the top level.
std::string unknown_key_advice(std::string_view key, std::string_view block,
                               std::span<const std::string_view> known);
// For a key or flag of nats-server that Pipit refuses. Never empty.
std::string unsupported_key_advice(std::string_view key);
std::string type_advice(const ConfigValue& found, ConfigValue::Type expected);
// For an invalid duration. Never empty.
std::string duration_advice(std::string_view text);

}  // namespace pipit

// The options of Mosquitto 2.0 and 2.1 that Pipit has no setting for, and what it means to leave them out.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>

namespace pipit::mosquitto {

struct LeftOut {
  enum class Effect : uint8_t {
    none,      // no device notices it
    change,    // devices notice it, and none gains access
    obstacle,  // its listener would allow more, so it has to be left out, too
  };
  Effect effect;
  std::string_view why;
};

// `word` is the first word of the value. Returns nullopt for any other option.
std::optional<LeftOut> left_out(std::string_view key, std::string_view word);

}  // namespace pipit::mosquitto

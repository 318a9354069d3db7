// The names of the optional parts of a server (pipit/parts.h), and sets of them. Pure.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace pipit {

// In the order in which a server calls its parts.
enum class PartId : uint8_t {
  jetstream,
  mqtt,
  history,
  presence,
  http,
  tokens,
  fronts,
  monitor,
  outbox,
  leaf,
};
inline constexpr std::array<std::string_view, 10> kPartNames = {
    "jetstream", "mqtt",   "history", "presence", "http",
    "tokens",    "fronts", "monitor", "outbox",   "leaf"};

constexpr std::string_view name_of(PartId part) { return kPartNames[static_cast<size_t>(part)]; }

class PartSet {
 public:
  constexpr bool has(PartId part) const { return (bits_ & bit(part)) != 0; }
  constexpr void add(PartId part) { bits_ |= bit(part); }

 private:
  static constexpr uint32_t bit(PartId part) { return 1U << static_cast<unsigned>(part); }

  uint32_t bits_ = 0;
};

}  // namespace pipit

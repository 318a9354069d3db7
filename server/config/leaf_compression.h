// The modes of LeafCompression: their names, and how the two sides of a link choose among them. Pure.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "pipit/leafnodes.h"

namespace pipit {

// The level of s2_auto for short round trips: the link has the framing of S2, but no bytes are compressed.
inline constexpr std::string_view kUncompressedLevel = "s2_uncompressed";

// `name` is in lower case, and any of those that nats-server takes in a configuration.
std::optional<LeafCompression::Mode> parse_compression_mode(std::string_view name);
// The mode's name in an INFO, as a static string.
std::string_view name_of(LeafCompression::Mode mode);
// Validates LeafCompression::rtt_thresholds_ns. Returns an error text, or an empty string.
std::string_view fault_of_thresholds(std::span<const int64_t> thresholds_ns);

// The mode of this side if the INFO of the other side names `theirs`: off, or one of s2_*. `own` is not `standard`.
LeafCompression::Mode agree_on_compression(LeafCompression::Mode own, std::string_view theirs);
// The name of the agreed mode, or of the level that s2_auto chooses for this round trip. A static text.
std::string_view compression_level(const LeafCompression& agreed, int64_t rtt_ns);

}  // namespace pipit

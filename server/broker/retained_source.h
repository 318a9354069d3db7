// The link by which a retained MQTT message has reached this server. The part leaf writes it into each copy that it receives, and
// the part mqtt stores it. These numbers are part of the stored format. Pure.
#pragma once
#include <cstdint>
#include <string_view>

#include "server/buffers/content_hash.h"

namespace pipit {

// Its value is the decimal number of the source.
inline constexpr std::string_view kRetainedSourceLink = "Nmqtt-RLink";
// The version of a change: see parts/mqtt/retained/retained_version.cc. A record with this header but without a source counts
// as a change by this server's clients, so a link sends both headers only to a peer that writes the source.
inline constexpr std::string_view kRetainedVersion = "Nmqtt-RVersion";

inline constexpr uint64_t kFromOwnClient = 0;
// The record does not say. It is from an earlier release, or from nats-server.
inline constexpr uint64_t kFromUnknown = 1;
inline constexpr uint64_t kFromUnnamedLeaf = 2, kFromUnnamedHub = 3;

// The arguments are as in PeerChannel::Info. An only remote keeps its number when its URLs change.
inline uint64_t retained_source(std::string_view name, bool is_hub, bool is_only_remote) {
  const uint64_t unnamed = is_hub ? kFromUnnamedHub : kFromUnnamedLeaf;
  if (name.empty()) return unnamed;
  return (is_only_remote ? 0 : content_hash(name) << 3) | 4 | unnamed;
}

constexpr bool is_from_hub(uint64_t source) { return (source & 3) == kFromUnnamedHub; }
constexpr bool is_from_leaf(uint64_t source) { return (source & 3) == kFromUnnamedLeaf; }

}  // namespace pipit

// The number of a leaf link (Endpoint::cid), which tells other links what may pass to them. Messages and reports of
// interest carry the number of the link that has brought them.
//
//   bit 63       kStoresOwnMessages; never set for a link
//   bit 62       the other server is a hub of this one
//   bit 61       always set
//   bit 60       kOfFronts
//   bit 59       kLocalClient; never set for a link
//   bits 40-58   the cluster of the other server, as LeafDirectory::enter_cluster() numbers it; 0: none
//   bits 0-39    the number that people see
//
// Numbers of clients have only the lowest bits, and 0 stands for the clients of this server together.
#pragma once
#include <cstdint>
#include <string_view>

namespace pipit {

// The endpoint stores its messages for the offline subscribers of its account itself, as an MQTT client does. Receivers
// know its messages by this bit.
inline constexpr uint64_t kStoresOwnMessages = uint64_t{1} << 63;
// An import adds this header to such a message, because nothing has stored it in the other account.
inline constexpr std::string_view kImportedHeader = "Nmqtt-Imported";

inline constexpr uint64_t kOfHub = uint64_t{1} << 62, kOfLink = uint64_t{1} << 61;
// The endpoint may use the subjects of front_subjects.h: it is a front-end server, or its link to the hub.
inline constexpr uint64_t kOfFronts = uint64_t{1} << 60;
// The endpoint is an internal client of a part. Links do not send its messages, with the exceptions in
// server/parts/leaf/local_traffic.h.
inline constexpr uint64_t kLocalClient = uint64_t{1} << 59;
// The bits of a client's cid that are not part of its number.
inline constexpr uint64_t kClientFlags = kStoresOwnMessages | kLocalClient;
inline constexpr int kClusterShift = 40;
inline constexpr uint32_t kMaxClusters = (uint32_t{1} << 19) - 1;

constexpr uint64_t link_id(uint64_t number, uint32_t cluster, bool of_hub, bool of_fronts = false) {
  return number | kOfLink | uint64_t{cluster} << kClusterShift | (of_hub ? kOfHub : 0) |
         (of_fronts ? kOfFronts : 0);
}
// The connection id that monitoring and the log show.
constexpr uint64_t shown_number(uint64_t cid) { return cid & ((uint64_t{1} << kClusterShift) - 1); }

constexpr uint32_t cluster_of(uint64_t cid) {
  return static_cast<uint32_t>(cid >> kClusterShift) & kMaxClusters;
}

// Whether messages of `from`, and its interest, are passed on to the link `to`. A link gets back nothing of its own,
// hubs do not hear of each other, and servers of one cluster reach each other without this server.
constexpr bool passes_on(uint64_t from, uint64_t to) {
  const uint64_t clusters = uint64_t{kMaxClusters} << kClusterShift;
  const bool one_cluster = (from & clusters) != 0 && ((from ^ to) & clusters) == 0;
  return from != to && (from & to & kOfHub) == 0 && !one_cluster;
}

}  // namespace pipit

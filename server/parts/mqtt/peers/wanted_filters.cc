#include "server/parts/mqtt/peers/wanted_filters.h"

#include "server/accounts/mapping.h"
#include "server/parts/mqtt/peers/peer_session.h"
#include "server/parts/mqtt/service.h"
#include "server/parts/mqtt/sessions/filters.h"

namespace pipit::mqtt {

void WantedFilters::set_peer(const Session& session, bool has_queue) {
  Peer now;
  for (const SessionSubscription& sub : session.subscriptions) {
    if (!has_queue || (sub.id & kRelayedFilter) != 0) continue;
    now.is_hub = (sub.id & kFilterOfHub) != 0;
    for (QueueFilter& wish : queue_filters_of(sub.filter))
      now.patterns.insert(std::move(wish.pattern));
  }
  Peer& before = peers_[session.client_id];
  count(now, before, true);
  count(before, now, false);
  before = std::move(now);
  if (before.patterns.empty()) peers_.erase(session.client_id);
}

void WantedFilters::count(const Peer& peer, const Peer& unchanged, bool adds) {
  for (const std::string& pattern : peer.patterns) {
    if (peer.is_hub == unchanged.is_hub && unchanged.patterns.contains(pattern)) continue;
    Counts& counts = relayed_[pattern];
    uint32_t& peers = peer.is_hub ? counts.hubs : counts.edges;
    // If two other peers want the pattern, every peer gets it whether or not this peer wants it.
    if ((adds ? peers++ : --peers) < 2) changes_.emplace(pattern, false);
    if (counts.edges == 0 && counts.hubs == 0) relayed_.erase(pattern);
  }
}

WantedFilters::Changes WantedFilters::take_changes() {
  follow_mappings();
  return std::exchange(changes_, {});
}

void WantedFilters::follow_mappings() {
  Patterns now;
  const Mappings* const mappings = realm_.account().mappings();
  SessionCopier* const copier = realm_.upkeep().copier();
  if (mappings != nullptr && copier != nullptr && (copier->has_patterns() || !relayed_.empty()))
    mappings->for_each_pattern([&now](std::string_view from) {
      if (!from.starts_with("$JS.")) now.emplace(from);
    });
  for (const std::string& pattern : now)
    if (!mapped_.contains(pattern)) note_own(pattern);
  for (const std::string& pattern : mapped_)
    if (!now.contains(pattern)) note_own(pattern);
  mapped_ = std::move(now);
}

WantedFilters::Patterns WantedFilters::all() const {
  Patterns patterns = mapped_;
  if (SessionCopier* const copier = realm_.upkeep().copier())
    for (std::string& pattern : copier->patterns()) patterns.insert(std::move(pattern));
  for (const auto& [pattern, counts] : relayed_) patterns.insert(pattern);
  return patterns;
}

WantLine WantedFilters::kind(const std::string& pattern, const PeerChannel::Info& to,
                             const std::string& session_id) const {
  SessionCopier* const copier = realm_.upkeep().copier();
  if (mapped_.contains(pattern) || (copier != nullptr && copier->has_pattern(pattern)))
    return WantLine::own;
  const auto found = relayed_.find(pattern);
  if (to.is_isolated || found == relayed_.end()) return WantLine::none;
  Counts others = found->second;
  if (const auto peer = peers_.find(session_id);
      peer != peers_.end() && peer->second.patterns.contains(pattern))
    --(peer->second.is_hub ? others.hubs : others.edges);
  return others.edges > 0 || (others.hubs > 0 && !to.leads_to_hub) ? WantLine::relayed
                                                                   : WantLine::none;
}

}  // namespace pipit::mqtt

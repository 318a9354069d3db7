#include "server/parts/mqtt/sessions/session.h"

#include <algorithm>
#include <utility>

#include "pipit/result.h"
#include "protocol/subject.h"
#include "server/parts/mqtt/own_copy.h"

namespace pipit::mqtt {
namespace {

constexpr size_t kNodeBytes = 48;  // of a map

}  // namespace

void ReceivedPublish::advance(Stage next) {
  [[maybe_unused]] const auto may_follow = [this, next] {
    switch (stage) {
      case Stage::saving:
        return next == Stage::held || next == Stage::awaits_retry;
      case Stage::awaits_retry:
        return next == Stage::saving;
      case Stage::held:
        return next == Stage::routed;
      case Stage::routed:
        return next == Stage::copying || next == Stage::copied;
      case Stage::copying:
        return next == Stage::routed || next == Stage::copied;
      case Stage::copied:
        return next == Stage::completing;
      case Stage::completing:
        return next == Stage::copied;
    }
    return false;
  };
  PIPIT_ASSERT(may_follow());
  stage = next;
}

size_t ReceivedPublish::weight() const {
  return sizeof(*this) + kNodeBytes + weight_of(held.message);
}

void ReceivedPublish::count_for(std::shared_ptr<MemoryOwner> owner) {
  charge = {std::move(owner), MemoryKind::mqtt, 0};
  charge.set(weight());
}

int64_t weight_of(const SessionSubscription& sub) {
  // Session::collected, the SessionCopier, the account's trie and the queue each have a copy of the pattern.
  constexpr size_t kCopies = 4, kOfACopy = 120;
  const size_t copies = sub.by_queue ? kCopies * (kOfACopy + sub.filter.size()) : 0;
  return static_cast<int64_t>(sizeof(sub) + kNodeBytes + sub.filter.size() + copies);
}

int64_t weight_of(const Session& session) {
  constexpr size_t kEntryBytes = 256;  // in Sessions, and the name of its queue
  constexpr size_t kQueueBytes = 896;  // an empty one in MemoryQueues
  size_t bytes = sizeof(session) + kEntryBytes + 2 * session.client_id.size();
  if (session.record_hash == 0 && !session.consumer.empty()) bytes += kQueueBytes;
  for (const std::string& pattern : session.access.readable())
    bytes += sizeof(std::string) + pattern.size();
  bytes += session.access.extra_bytes();
  if (const Unfinished* const rest = session.unfinished.get()) {
    bytes += sizeof(*rest) + rest->releases.size() * sizeof(Release);
    for (const DueMessage& due : rest->due) bytes += due.weight();
    if (rest->will)
      bytes += sizeof(WillMessage) + rest->will->headers.size() + rest->will->payload.size();
  }
  auto sum = static_cast<int64_t>(bytes);
  for (const SessionSubscription& sub : session.subscriptions) sum += weight_of(sub);
  return sum;
}

bool Session::may_have_sent(uint64_t seq) {
  return seq <= sent_seq || packet_id_before_move(seq) ||
         std::ranges::count(releases(), seq, &Release::stream_seq) > 0;
}

std::optional<uint16_t> Session::packet_id_before_move(uint64_t seq) const {
  if (unfinished == nullptr) return {};
  for (const MovedRange& range : unfinished->moved) {
    if (seq < range.first_seq || seq > range.last_seq) continue;
    const auto found = std::ranges::lower_bound(range.unacknowledged, static_cast<int64_t>(seq));
    if (found == range.unacknowledged.end() || std::cmp_not_equal(*found, seq)) return 0;
    return static_cast<uint16_t>(range.packet_ids.begin()[found - range.unacknowledged.begin()]);
  }
  return {};
}

bool Session::had_before_import(uint64_t seq, std::string_view subject) const {
  if (unfinished == nullptr) return false;
  bool had = false;
  for (const InheritedPlace& place : unfinished->places) {
    if (!proto::matches(place.pattern, subject)) continue;
    had = seq <= place.delivered_seq &&
          !std::ranges::binary_search(place.unacknowledged, static_cast<int64_t>(seq));
    if (!had) break;
  }
  return had;
}

}  // namespace pipit::mqtt

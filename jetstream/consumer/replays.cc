#include "jetstream/consumer/replays.h"

#include <algorithm>

namespace pipit::js {
namespace {

constexpr char kReplayRecord = 'R', kUnmarkedReplayRecord = 'r';
constexpr uint64_t kEighthOfIds = uint64_t{1} << 61;

// A record whose `letter` is 0 erases the replay.
void write_replay(std::string& out, uint64_t id, const Replay& replay) {
  out += kReplayRecord;
  put_varint(out, id);
  put_varint(out, replay.letter);
  if (replay.letter == 0) return;
  put_signed(out, replay.home_ns);
  put_varint(out, replay.job);
  put_signed(out, replay.ts_ns);
}

}  // namespace

uint64_t Replays::id_of(uint64_t job, int64_t ts_ns) const {
  const auto found = ids_.find({ts_ns, job});
  return found == ids_.end() ? 0 : found->second;
}

std::vector<uint64_t> Replays::queued(size_t most) const {
  std::vector<uint64_t> ids;
  for (auto at = queue_.begin(); at != queue_.end() && ids.size() < most; ++at)
    ids.push_back(at->second);
  return ids;
}

// A stream may begin at any sequence, so the id lies in the other half of all numbers. No id is used twice, because a key may
// still list a replay that has ended.
void Replays::add(Replay replay, uint64_t position) {
  const uint64_t id = (position < 4 * kEighthOfIds ? 6 : 1) * kEighthOfIds + ++added_;
  while (id_of(replay.job, replay.ts_ns) != 0) ++replay.ts_ns;
  put(id, replay);
  write_replay(changes_, id, replay);
}

void Replays::dequeue(uint64_t id) {
  if (const Replay* const replay = find(id)) queue_.erase({replay->letter, id});
}

void Replays::erase(uint64_t id) {
  if (!all_.contains(id)) return;
  put(id, {});
  write_replay(changes_, id, {});
}

void Replays::put(uint64_t id, const Replay& replay) {
  if (const Replay* const old = find(id)) {
    dequeue(id);
    delivered_.erase(id);
    ids_.erase({old->ts_ns, old->job});
    letters_.erase({old->home_ns, old->letter});
    all_.erase(id);
  }
  if (replay.letter == 0) return;
  all_.emplace(id, replay);
  ids_.emplace(std::pair(replay.ts_ns, replay.job), id);
  letters_.emplace(replay.home_ns, replay.letter);
  queue_.emplace(replay.letter, id);
}

void Replays::encode(std::string& out) const {
  for (const auto& [id, replay] : all_) write_replay(out, id, replay);
}

bool Replays::apply(char kind, VarintReader& reader) {
  if (kind != kReplayRecord && kind != kUnmarkedReplayRecord) return false;
  const uint64_t id = reader.number();
  Replay replay{.letter = reader.number(), .job = id};
  if (replay.letter != 0) replay.home_ns = reader.signed_number();
  if (replay.letter != 0 && kind == kReplayRecord) {
    replay.job = reader.number();
    replay.ts_ns = reader.signed_number();
  }
  if (replay.ts_ns != 0) added_ = std::max(added_, id % kEighthOfIds);
  if (reader.ok()) put(id, replay);
  return true;
}

}  // namespace pipit::js

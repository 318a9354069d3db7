#include "jetstream/store/file/compaction/purged_streams.h"

#include <algorithm>
#include <utility>

#include "jetstream/store/state/checkpoint.h"
#include "jetstream/store/state/framed_file.h"
#include "jetstream/store/varint.h"

namespace pipit::js::store {

void PurgedStreams::load() {
  if (!is_on_) return;
  const auto bytes = read_whole_file(vfs_, kName).value_or(std::nullopt);
  Checkpoint framed;
  if (!bytes || decode_checkpoint(*bytes, framed) != CheckpointVerdict::good) return;
  const std::lock_guard lock(mutex_);
  for (VarintReader in(framed.body); !in.at_end();) {
    const auto id = static_cast<StreamId>(in.number());
    list_[id] = {in.number()};
    latest_at_ns_ = kAtOnce;
  }
}

void PurgedStreams::replay(const Record& record) {
  const std::string_view ranges = record.payload;
  const bool is_purge =
      record.kind == RecordKind::remove && ranges.size() == sizeof(SequenceRange) &&
      get<uint64_t>(ranges.data()) == 0 && get<uint64_t>(ranges.data() + 8) == record.seq;
  if (!is_on_ || record.seq == 0 || !(is_purge || record.kind == RecordKind::stream_drop)) return;
  const std::lock_guard lock(mutex_);
  uint64_t& through = list_[record.stream].through;
  through = std::max(through, record.seq);
  is_changed_ = true;
  latest_at_ns_ = kAtOnce;
}

void PurgedStreams::add(StreamId id, Purge purge, bool is_logged, int64_t now_ns) {
  if (!is_on_ || purge.through == 0) return;
  const std::lock_guard lock(mutex_);
  Purge& known = list_[id];
  if (purge.through > known.through) {
    is_changed_ = true;
    has_unlogged_ = has_unlogged_ || !is_logged;
  }
  known = {std::max(known.through, purge.through), std::max(known.ticket, purge.ticket)};
  // Purges of an empty stream are unlogged, and must not postpone the round for other streams.
  quiet_at_ns_ = is_logged ? now_ns + kQuietNs : std::min(quiet_at_ns_, now_ns + kQuietNs);
  latest_at_ns_ = std::min(latest_at_ns_, now_ns + kRestNs);
}

void PurgedStreams::save() {
  const std::lock_guard writing(file_mutex_);
  Checkpoint framed;
  {
    const std::lock_guard lock(mutex_);
    has_unlogged_ = false;
    if (!std::exchange(is_changed_, false)) return;
    for (const auto& [id, purge] : list_) {
      put_varint(framed.body, id);
      put_varint(framed.body, purge.through);
    }
  }
  // The removal needs no fsync: an outdated file only makes the next start repeat a round.
  if (framed.body.empty()) return void(vfs_.remove(kName).ok());
  if (replace_framed_file(vfs_, kName, framed)) return;
  const std::lock_guard lock(mutex_);
  is_changed_ = true;
}

void PurgedStreams::save_unlogged() {
  if (const std::lock_guard lock(mutex_); !has_unlogged_) return;
  save();
}

bool PurgedStreams::is_due(int64_t now_ns) {
  constexpr int64_t kBurst = 3;
  const std::lock_guard lock(mutex_);
  return now_ns >= std::min(quiet_at_ns_, latest_at_ns_) &&
         now_ns >= rested_at_ns_ - (kBurst - 1) * kRestNs;
}

PurgedStreams::List PurgedStreams::begin_round(Ticket written, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  List round = list_;
  const bool has_pending =
      std::ranges::any_of(round, [&](const auto& each) { return each.second.ticket > written; });
  // end_round() keeps an entry whose ticket differs.
  for (auto& [id, purge] : round) purge.ticket = std::min(purge.ticket, written);
  quiet_at_ns_ = has_pending ? now_ns + kQuietNs : kNever;
  latest_at_ns_ = has_pending ? now_ns + kRestNs : kNever;
  return round;
}

void PurgedStreams::charge_round(int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  rested_at_ns_ = std::max(rested_at_ns_, now_ns) + kRestNs;
}

void PurgedStreams::end_round(const List& round, bool is_complete, int64_t now_ns) {
  {
    const std::lock_guard lock(mutex_);
    if (!is_complete) {
      latest_at_ns_ = std::min(latest_at_ns_, now_ns + kRestNs);
      return;
    }
    for (const auto& [id, purge] : round)
      if (const auto known = list_.find(id);
          known->second.ticket == purge.ticket && known->second.through == purge.through)
        list_.erase(known);
    is_changed_ = true;
  }
  save();
}

}  // namespace pipit::js::store

#include "jetstream/store/log/log_end.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "jetstream/store/records/record.h"
#include "pipit/result.h"

namespace pipit::js::store {
namespace {

// Follows a scan, and keeps the last offset at which the log may end.
class CleanPrefix {
 public:
  explicit CleanPrefix(uint32_t synced) : synced_(synced) {}

  uint64_t end() const { return end_; }
  bool is_in_unsynced_batch() const { return number_ > synced_; }

  // Returns false at the first hole or torn record after the batches that are known to be synced.
  bool extend(SegmentScan::Found found, const SegmentScan& scan) {
    const bool is_damage = found == SegmentScan::Found::damage;
    const bool follows_damage = std::exchange(is_after_damage_, is_damage);
    const bool is_unsynced =
        is_in_unsynced_batch() || (number_ == synced_ && scan.offset() >= batch_end_);
    // A failed batch and its replacement begin at the same offset, so a mix of both may have no gap.
    bool is_hole = is_damage;
    if (found == SegmentScan::Found::batch) {
      is_hole = !follows_damage && batch_end_ != kUnknownEnd && scan.offset() != batch_end_;
      begin_batch(scan.batch().number, scan.offset() + scan.batch().length);
    } else if (!is_damage && scan.parsed().record.batch != number_) {
      is_hole = !follows_damage;
      begin_batch(scan.parsed().record.batch, kUnknownEnd);
    }
    if (is_hole && is_unsynced) return false;
    // I5 in file_store.h: nothing holds the end back within the batches that are known to be synced.
    PIPIT_ASSERT(is_in_unsynced_batch() || (unreadable_.empty() && !is_in_group_));
    if (found == SegmentScan::Found::record && is_in_unsynced_batch() && !add_record(scan))
      return false;
    if (unreadable_.empty() && !is_in_group_) end_ = scan.data_end();
    return true;
  }

 private:
  static constexpr uint64_t kUnknownEnd = UINT64_MAX;  // the batch has lost its header

  void begin_batch(uint32_t number, uint64_t end) {
    number_ = number;
    batch_end_ = end;
  }

  bool add_record(const SegmentScan& scan) {
    const Record& record = scan.parsed().record;
    // A tear can differ from the complete record in a single bit.
    if (scan.has_bad_header()) return false;
    if (!scan.parsed().body_good) {
      if (record.kind != RecordKind::message) return false;
      unreadable_.emplace(record.stream, record.seq);
    } else if (record.kind == RecordKind::remove && record.erases) {
      for (size_t at = 0; at + 16 <= record.payload.size(); at += 16) {
        const auto first = get<uint64_t>(record.payload.data() + at);
        const auto last = get<uint64_t>(record.payload.data() + at + 8);
        if (first <= last)
          unreadable_.erase(unreadable_.lower_bound({record.stream, first}),
                            unreadable_.upper_bound({record.stream, last}));
      }
    }
    // The records of a group are adjacent. An unreadable one names no group, and holds the end back by itself.
    is_in_group_ = record.seq < record.group_last;
    return true;
  }

  const uint32_t synced_;
  uint32_t number_ = 0;  // of the batch that the scan is in
  uint64_t batch_end_ = kSegmentHeader;
  uint64_t end_ = kSegmentHeader;
  bool is_after_damage_ = false, is_in_group_ = false;
  // An erasure overwrites a body only after its deletion is synced. So these messages are torn, unless such a deletion follows
  // before the first hole.
  std::set<std::pair<uint32_t, uint64_t>> unreadable_;
};

// Returns nothing if the batches after `synced` are complete.
std::optional<uint64_t> find_torn_end(SegmentScan scan, uint32_t synced) {
  CleanPrefix prefix(synced);
  for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;)
    if (!prefix.extend(found, scan)) return prefix.end();
  if (prefix.is_in_unsynced_batch() && (!scan.whole_tail() || prefix.end() < scan.data_end()))
    return prefix.end();
  return std::nullopt;
}

}  // namespace

LogEnd find_log_end(FileWindow& bytes, const Segment& active, const std::optional<SyncMark>& mark,
                    uint64_t boot, bool verify) {
  PIPIT_ASSERT(!mark || mark->key == active.format.key);
  SegmentHeader header;
  const SegmentVerdict verdict = read_segment_header(bytes.at(0, kSegmentHeader), header);
  LogEnd end;
  end.seen = survey(bytes, active.format, mark ? mark->number : 0, verify);
  end.is_intact = verdict == SegmentVerdict::good && header.format.key == active.format.key &&
                  bytes.size() >= active.capacity;
  if (!end.is_intact) return end;
  if (header.boot != 0 && header.boot == boot) {
    if (!end.seen.has_whole_tail) end.cut = cut_batch(bytes, header, verify);
    if (end.cut && mark && mark->number >= end.cut->number) end.cut.reset();  // it was whole once
    return end;
  }
  end.may_follow_power_cut = true;
  const auto torn = find_torn_end({bytes, active.format, verify}, end.seen.synced);
  if (!torn) return end;
  PIPIT_ASSERT(*torn >= kSegmentHeader && *torn <= active.capacity);
  end.is_torn = true;
  bytes.end_at(*torn);
  // The headers after the end still prove which batches were synced.
  end.seen = survey(bytes, active.format, end.seen.synced, verify);
  return end;
}

}  // namespace pipit::js::store

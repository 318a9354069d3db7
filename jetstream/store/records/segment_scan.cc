#include "jetstream/store/records/segment_scan.h"

#include <algorithm>
#include <utility>

#include "jetstream/store/records/record_formats.h"
#include "protocol/to_size.h"

namespace pipit::js::store {
namespace {

// In front of a cut stands what was written, which may itself end with some zeros.
constexpr uint64_t kZerosInFront = 64;

// The end of the bytes in [begin, end) that are not zero.
uint64_t end_of_content(FileWindow& bytes, uint64_t begin, uint64_t end) {
  while (end > begin) {
    const size_t size = to_size(std::min<uint64_t>(end - begin, FileWindow::kBytes));
    const Bytes piece = bytes.at(end - size, size);
    if (piece.size() < size) break;
    for (size_t left = size; left > 0; --left, --end)
      if (piece[left - 1] != std::byte{0}) return end;
  }
  return end;
}

// The first place from `from` on where a header may begin; the end of the file if there is none.
uint64_t find_header(FileWindow& bytes, const SegmentFormat& format, uint64_t from) {
  for (;;) {
    const Bytes piece = bytes.at(from, 1);
    if (piece.empty()) return std::max(from, bytes.size());
    const size_t found = next_header(piece, format);
    from += found;
    if (found < piece.size()) return from;
  }
}

// True if a header begins in [from, end) that is of the file's earlier life, or of another batch than `number`.
bool has_other_header(FileWindow& bytes, uint64_t from, uint64_t end, const SegmentHeader& segment,
                      uint32_t number) {
  for (const SegmentFormat* const format : {&segment.earlier, &segment.format}) {
    if (format->version == 0) continue;
    for (uint64_t at = find_header(bytes, *format, from); at < end && !bytes.has_failed();
         at = find_header(bytes, *format, at + 1)) {
      const Bytes there = bytes.at(at, kMostChecked);
      const auto parsed = read_record(there, *format, at);
      if (format == &segment.earlier ? parsed || read_batch_header(there, *format, at)
                                     : parsed && parsed->record.batch != number)
        return true;
    }
  }
  return false;
}

// The same for format 1, which does not know the earlier key. `last` is the last whole record.
bool has_other_format_1_record(FileWindow& bytes, uint64_t from, uint64_t end, uint32_t number,
                               const Record& last) {
  for (uint64_t at = aligned(from); at < end; at += 8) {
    const auto old = format1::read_record(bytes.at(at, format1::kRecordHeader), 0, at, false);
    if (!old) continue;
    const bool before = old->record.stream == last.stream && old->record.seq <= last.seq;
    if (before || old->record.batch != number) return true;
  }
  return false;
}

}  // namespace

SegmentScan::SegmentScan(FileWindow& bytes, const SegmentFormat& format, bool verify)
    : bytes_(bytes), format_(format), verify_(verify) {
  if (bytes_.size() < kSegmentHeader) {
    position_ = batch_end_ = bytes_.size();
    whole_tail_ = false;
  }
}

bool SegmentScan::batch_at(uint64_t position) {
  const auto header = read_batch_header(bytes_.at(position, kBatchHeader), format_, position);
  if (!header || header->number <= number_) return false;
  batch_ = *header;
  return true;
}

bool SegmentScan::record_at(uint64_t position, bool is_expected) {
  auto parsed = bytes_.record_at(position, format_, verify_);
  if ((parsed || is_expected) && block_.load(bytes_, format_, position, parsed))
    parsed = block_.head();
  if (!parsed || parsed->record.batch < number_) return false;
  parsed_ = *parsed;
  if (parsed_.body_good || parsed_.record.kind != RecordKind::stream_put) return true;
  // Earlier releases have kept no second copy of a stream's definition.
  const Bytes there = bytes_.at(position, to_size(parsed_.end));
  if (there.size() < parsed_.end) return true;
  if (const auto mended =
          read_body_but_for_a_bit(there.first(to_size(parsed_.end)), format_, position, mended_)) {
    parsed_ = *mended;
    has_bad_header_ = true;
  }
  return true;
}

// A batch header in its place ends the batch early: that is for next() to find.
bool SegmentScan::damaged_record_at(uint64_t position) {
  const Bytes rest = bytes_.at(position, kMostChecked);
  if (read_batch_header(rest, format_, position)) return false;
  auto parsed = read_record_but_for_a_bit(rest, format_, position, mended_);
  if (parsed && parsed->record.kind != RecordKind::message && parsed->end > rest.size())
    parsed = read_record_but_for_a_bit(bytes_.at(position, to_size(parsed->end)), format_, position,
                                       mended_);
  if (!parsed || parsed->record.batch != number_) return false;
  parsed_ = *parsed;
  has_bad_header_ = true;
  return true;
}

SegmentScan::Found SegmentScan::next() {
  is_bad_block_ = false;
  if (rest_of_block_.empty()) {
    const Found found = find_next();
    if (bytes_.has_failed()) return Found::end;
    if (found != Found::record || parsed_.record.kind != RecordKind::block) return found;
    is_bad_block_ = !block_.is_at(offset_);
    if (is_bad_block_) return Found::damage;
    rest_of_block_ = block_.messages();
  }
  parsed_ = rest_of_block_.front();
  rest_of_block_ = rest_of_block_.subspan(1);
  return Found::record;
}

SegmentScan::Found SegmentScan::find_next() {
  offset_ = position_;
  has_bad_header_ = false;
  const bool expected = remaining_ > 0 || batch_end_ == 0;  // a record
  if (expected && (record_at(position_, true) || damaged_record_at(position_)))
    return take_record();
  // Where a batch should begin there may be a record of it, if its own header is damaged.
  for (uint64_t at = find_header(bytes_, format_, position_); at < bytes_.size();
       at = find_header(bytes_, format_, at + 1)) {
    const bool batch = batch_at(at);
    if (!batch && !record_at(at, false)) continue;
    if (at != position_) {
      position_ = at;
      return Found::damage;
    }
    if (!batch) return take_record();
    number_ = batch_.number;
    remaining_ = batch_.count;
    batch_end_ = position_ + batch_.length;
    position_ += kBatchHeader;
    whole_tail_ = remaining_ == 0;
    return Found::batch;
  }
  return Found::end;
}

SegmentScan::Found SegmentScan::take_record() {
  if (parsed_.record.batch != number_) {  // its batch header was lost, and with it the count
    number_ = parsed_.record.batch;
    remaining_ = 0;
    batch_end_ = 0;
  } else if (remaining_ > 0) {
    --remaining_;
  }
  position_ += parsed_.end;
  // A length that reaches past the bytes that are there: the record is cut.
  const bool cut = position_ > bytes_.size();
  if (cut) position_ = bytes_.size();
  whole_tail_ = !cut && parsed_.body_good && remaining_ == 0 && position_ == batch_end_;
  return Found::record;
}

bool SegmentSurvey::is_erased(uint32_t stream, uint64_t seq) const {
  const auto ranges = erased.find(stream);
  return ranges != erased.end() &&
         std::any_of(ranges->second.begin(), ranges->second.end(), [seq](SequenceRange range) {
           return range.first <= seq && seq <= range.last;
         });
}

SegmentSurvey survey(FileWindow& bytes, const SegmentFormat& format, uint32_t synced, bool verify) {
  struct Group {
    uint64_t last = 0;
    std::set<uint64_t> found;
    uint32_t batch = 0;
  };
  std::map<GroupName, Group> groups;  // that are not complete
  SegmentSurvey seen;
  seen.synced = synced;
  SegmentScan scan(bytes, format, verify);
  for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;) {
    if (found == SegmentScan::Found::batch)
      seen.synced = std::max(seen.synced, scan.batch().synced);
    if (found != SegmentScan::Found::record || !scan.parsed().body_good) continue;
    const Record& record = scan.parsed().record;
    if (record.kind == RecordKind::remove && record.erases)
      for (size_t at = 0; at + 16 <= record.payload.size(); at += 16)
        seen.erased[record.stream].push_back({get<uint64_t>(record.payload.data() + at),
                                              get<uint64_t>(record.payload.data() + at + 8)});
    if (record.group_last == 0) continue;
    Group& group = groups[group_of(record)];
    group.last = record.group_last;
    group.batch = record.batch;
    group.found.insert(record.seq);
    if (group.found.size() == group.last - record.group_first + 1) groups.erase(group_of(record));
  }
  seen.has_whole_tail = scan.whole_tail();
  for (const auto& [name, group] : groups) {
    if (group.batch <= seen.synced) continue;
    uint64_t seq = name.second;
    if (group.last - seq > bytes.size() / kSmallestRecord) continue;  // nobody wrote that
    while (seq <= group.last && (group.found.contains(seq) || seen.is_erased(name.first, seq)))
      ++seq;
    if (seq <= group.last) seen.torn.insert(name);
  }
  return seen;
}

std::map<uint32_t, std::vector<SequenceRange>> damaged_sequences(FileWindow& bytes,
                                                                 const SegmentFormat& format,
                                                                 uint64_t end, bool verify) {
  struct Seen {
    uint64_t last_seq = 0;
    uint64_t damages = 0;  // in front of it
  };
  std::map<uint32_t, Seen> streams;
  std::map<uint32_t, std::vector<SequenceRange>> gaps;
  uint64_t damages = 0;
  SegmentScan scan(bytes, format, verify);
  for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;) {
    damages += found == SegmentScan::Found::damage;
    if (found != SegmentScan::Found::record) continue;
    const Record& record = scan.parsed().record;
    Seen& seen = streams[record.stream];
    if (seen.damages < damages && seen.last_seq < record.prev_seq)
      gaps[record.stream].push_back({seen.last_seq + 1, record.prev_seq});
    seen = {record.seq, damages};
  }
  damages += scan.data_end() < end;
  for (const auto& [stream, seen] : streams)
    if (seen.damages < damages) gaps[stream].push_back({seen.last_seq + 1, ~uint64_t{0}});
  return gaps;
}

std::optional<CutBatch> cut_batch(FileWindow& bytes, const SegmentHeader& header, bool verify) {
  uint64_t begin = 0, end = 0;  // of the last batch, and of its whole records
  uint64_t broken_end = 0;      // of the record behind them, if its header is whole; 0: it is not
  bool more = false;            // behind the one that is broken
  uint64_t last_begin = 0;      // of the last thing that is whole
  Record last;                  // which record that is, or was before the batch
  SegmentScan scan(bytes, header.format, verify);
  for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;) {
    if (found == SegmentScan::Found::damage) return {};
    if (found == SegmentScan::Found::batch) {
      begin = scan.offset();
      last_begin = begin;
      end = begin + kBatchHeader;
      broken_end = 0;
      more = false;
      continue;
    }
    if (scan.parsed().record.batch != scan.batch().number) return {};
    more = broken_end != 0;
    const uint64_t record_end = scan.offset() + scan.parsed().end;
    if (scan.parsed().body_good) {
      last_begin = scan.offset();
      end = record_end;
      last = scan.parsed().record;
    } else if (!more) {
      broken_end = record_end;
    }
  }
  const BatchHeader& batch = scan.batch();
  const uint64_t batch_end = begin + batch.length;
  if (begin == 0 || scan.whole_tail() || more || batch_end > bytes.size()) return {};

  // The cut is in the record that is broken, or in the end of the one in front of it, if what stood
  // there before is the same.
  const uint64_t checked = header.format.version == 1 ? format1::kRecordHeader : kMostChecked;
  const uint64_t most = std::min(broken_end != 0 ? broken_end : end + checked, batch_end);
  if (next_page(last_begin + 1) >= most) return {};
  const uint64_t content = end_of_content(bytes, begin, batch_end);
  const uint64_t cut = next_page(content);
  const bool in_header =
      broken_end == 0 && next_page(end) < std::min(most, end + kZerosInFront + 8);
  if (content <= most &&
      (in_header ? next_page(end) >= content : cut < most && cut - content <= kZerosInFront))
    return CutBatch{batch.number, end};
  const uint64_t from = broken_end != 0 ? end + 1 : end;
  if (header.format.version == 1
          ? has_other_format_1_record(bytes, from, batch_end, batch.number, last)
          : has_other_header(bytes, from, batch_end, header, batch.number))
    return CutBatch{batch.number, end};
  return {};
}

}  // namespace pipit::js::store

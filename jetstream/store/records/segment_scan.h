// SegmentScan: what stands in the bytes of a segment, from front to back. It trusts nothing: every
// record is found by its own checksum, and behind damage by looking for the next header that holds.
//
// A batch that failed may have left records behind the end of one that was written in its place
// later. Numbers of batches rise along a segment; what has a lower one than what stood before it is
// such a leftover and is passed over as if it were not there.
//
// If a record header fails its check, the scan tries it with each bit flipped, to learn which message is damaged.
// Otherwise it searches for the next valid header, and the bytes in between count as damage.
//
// A compressed block yields one record for each of its messages, all at the block's offset.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/store/records/file_window.h"
#include "jetstream/store/records/record.h"
#include "jetstream/store/records/record_block.h"
#include "jetstream/store/store.h"

namespace pipit::js::store {

class SegmentScan {
 public:
  enum class Found : uint8_t { batch, record, damage, end };

  // `bytes` outlives the scan. A failed read ends the scan: check `bytes.status()` then, also after the functions below.
  SegmentScan(FileWindow& bytes, const SegmentFormat& format, bool verify = true);

  Found next();
  const BatchHeader& batch() const { return batch_; }  // the last one found
  const ParsedRecord& parsed() const {
    return parsed_;
  }  // of `record`; until `bytes` is read again
  bool has_bad_header() const { return has_bad_header_; }  // or definition, by one bit
  uint64_t offset() const { return offset_; }              // of what was found
  uint64_t damage_end() const { return position_; }        // of `damage`: [offset, damage_end)
  // Of `damage`: true if it is one block, whose header is in parsed().
  bool is_bad_block() const { return is_bad_block_; }

  // After `end`: where the last thing found ends, and whether nothing can be missing behind it: the
  // last batch is there with all of its records.
  uint64_t data_end() const { return position_; }
  bool whole_tail() const { return whole_tail_; }

 private:
  Found find_next();
  bool batch_at(uint64_t position);
  bool record_at(uint64_t position, bool is_expected);
  bool damaged_record_at(uint64_t position);
  Found take_record();

  FileWindow& bytes_;
  const SegmentFormat format_;
  const bool verify_;
  BatchHeader batch_;
  ParsedRecord parsed_;
  uint64_t position_ = kSegmentHeader;
  uint64_t offset_ = kSegmentHeader;
  uint64_t batch_end_ = kSegmentHeader;
  uint32_t number_ = 0;     // of the batch that we are in
  uint32_t remaining_ = 0;  // records of it
  bool whole_tail_ = true;
  bool has_bad_header_ = false;
  bool is_bad_block_ = false;
  BlockReader block_;
  std::span<const ParsedRecord> rest_of_block_;
  std::string mended_;  // what parsed_ refers to then
};

using GroupName = std::pair<uint32_t, uint64_t>;  // stream, first sequence

// A summary of the whole segment, needed before its records are applied.
struct SegmentSurvey {
  uint32_t synced = 0;          // the last batch that is known to have been on the disk
  bool has_whole_tail = false;  // the last batch is complete
  // Groups of which a crash left only a part. One that was on the disk before the last batch was
  // written was whole, and is only damaged: its other messages stay.
  std::set<GroupName> torn;
  // By stream. Bodies are overwritten when what says so is on the disk, and all in front of it.
  std::map<uint32_t, std::vector<SequenceRange>> erased;

  bool is_erased(uint32_t stream, uint64_t seq) const;
};
// `synced`: what is known of it otherwise.
SegmentSurvey survey(FileWindow& bytes, const SegmentFormat& format, uint32_t synced,
                     bool verify = true);
inline GroupName group_of(const Record& record) { return {record.stream, record.group_first}; }

// Where messages of a segment may have been whose records cannot be found any more: of each stream
// the sequences between what stands in front of damage and what stands behind it. The records ended
// at `end`. A stream that is not told has all of its records there, or none.
std::map<uint32_t, std::vector<SequenceRange>> damaged_sequences(FileWindow& bytes,
                                                                 const SegmentFormat& format,
                                                                 uint64_t end, bool verify = true);

// A last batch that a kill has cut: the kernel had written so many pages of it and no more.
// Nothing, if the end of the segment may have become what it is in another way. That is told by
// what stands where the rest should be: a kill leaves what was there before, from the beginning of
// a page on; damage of a batch that was whole leaves most of that batch. Says nothing
// about a segment that has seen a power cut since.
//
// Recovery takes a cut for the work of a kill if all of this holds:
// - The machine has not been restarted since the segment was begun. Then everything written is there, synced or not.
// - The mark does not say that this batch was synced. Its 40 bytes are written between the sync of a batch and its
//   acknowledgement. They are never synced, since the kernel keeps them when the process dies.
// - Nothing before the cut is damaged, and there is nothing valid after it.
// - The cut can be at the beginning of a page of 4,096 bytes: in the first incomplete record, or in the record before it
//   if the file had the same bytes there earlier.
// - From there to where the batch would end, the file has its earlier content: zeros, of which at most 64 are before
//   the page, or 72 at the beginning of a record; or data with a header of the file's earlier life or
//   of a batch that failed.
// Everything else counts as damage. So does a cut by a kill where the earlier content has no such header in that place;
// sequences then skip, which is always safe.
struct CutBatch {
  uint32_t number = 0;
  uint64_t end = 0;  // of its last whole record
};
std::optional<CutBatch> cut_batch(FileWindow& bytes, const SegmentHeader& header,
                                  bool verify = true);

}  // namespace pipit::js::store

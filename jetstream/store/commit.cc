// The writing half of FileStore: batches, segments, and what happens when the disk says no.
#include <algorithm>
#include <array>
#include <cerrno>

#include "jetstream/store/checkpoint.h"
#include "jetstream/store/file_store.h"
#include "jetstream/store/mark.h"
#include "protocol/to_size.h"

namespace pipit::js::store {
namespace {

constexpr uint64_t kSmallestSegment = 64u << 10;
// What has gathered is written without waiting for more from here on, and by whoever appended it up
// to there: a copy into the kernel's memory takes as long as waking a thread.
constexpr size_t kTellBytes = 256u << 10;
constexpr size_t kQuickBytes = 64u << 10;
// Buffers that are kept while there is something to write: one is filled while one is written.
constexpr size_t kSpareBytes = 2;
constexpr int64_t kIdleNs = 1'000'000'000;
// The zeros that lay_ahead() writes, and the largest batch that they are worth it for.
constexpr uint64_t kLayBytes = 1u << 20;
constexpr uint64_t kLayForBytes = 64u << 10;

// The end of a segment is kept for deletions: they are how a full disk gets room again.
uint64_t kept_for_removals(uint64_t capacity) {
  return std::min<uint64_t>(16u << 10, capacity / 8);
}

}  // namespace

void FileStore::tell(Batch& batch) {
  if (std::exchange(batch.told, true) || !on_pending) return;
  on_pending();
}

FileStore::Batch& FileStore::batch_for(size_t size, bool message, bool more_comes) {
  const Segment& active = state_.active();
  const uint64_t room = active.capacity - (message ? kept_for_removals(active.capacity) : 0);
  const bool fits = !must_roll_ && records_ < options_.segment_records &&
                    active.index_bytes < options_.index_bytes &&
                    active.end + kBatchHeader + size <= room;
  if (fits && !pending_.empty() && !pending_.back().in_flight &&
      pending_.back().bytes.size() + size <= options_.batch_bytes) {
    Batch& batch = pending_.back();
    if (!more_comes || batch.bytes.size() + size > kTellBytes) tell(batch);
    return batch;
  }

  // Nothing is added to the one before.
  if (!pending_.empty()) {
    tell(pending_.back());
    report_writes();
  }
  Batch& batch = pending_.emplace_back();
  if (!spares_.empty()) {
    batch.bytes = std::move(spares_.back().bytes);
    batch.undo = std::move(spares_.back().undo);
    spares_.pop_back();
  }
  batch.number_before = number_;
  batch.records_before = records_;
  if (!fits) plan_segment(batch, size);
  batch.segment = state_.segments.back();
  batch.makes_room = !message;
  batch.first_bytes = size;
  batch.number = ++number_;
  batch.offset = state_.active().end;
  batch.bytes.resize(kBatchHeader);
  state_.active().end += kBatchHeader;
  if (!more_comes) tell(batch);
  return batch;
}

uint64_t FileStore::capacity_for(size_t size) {
  return aligned(kSegmentHeader + kBatchHeader + size) * 8 / 7 + 64;
}

void FileStore::plan_segment(Batch& batch, size_t size) {
  auto segment = std::make_shared<Segment>();
  segment->id = state_.next_segment;
  segment->key = vfs_.random();
  segment->capacity = aligned(std::max(capacity_for(size), next_capacity()));
  const int64_t now = dead_at();
  for (const auto& old : state_.segments)
    if (old->may_go(now)) batch.given_up.push_back(old);
  state_.roll(segment, &batch.undo);
  batch.begins = true;
  batch.checkpoint = state_.encode(now);
  must_roll_ = false;
  number_ = 0;
  records_ = 0;
}

uint64_t FileStore::next_capacity() {
  const auto free = vfs_.free_bytes();
  if (free && free.value() >= tight_.until_free) tight_ = {};
  // What is left of any segment fits into `room` (space.cc).
  const uint64_t share = free ? free.value() / 16 : options_.segment_bytes;
  return std::min(segment_bytes(), std::max(kSmallestSegment, std::min(share, tight_.capacity)));
}

bool FileStore::tighten(uint64_t capacity) {
  if (const auto free = vfs_.free_bytes()) tight_ = {capacity / 4, free.value() + capacity};
  return next_capacity() < capacity;
}

int64_t FileStore::dead_at() const { return full_ ? kNeverExpires : clock_.wall_ns(); }

// The caller writes such a batch itself. That saves two thread switches: 31 instead of 57 us of CPU for a single publish.
bool FileStore::is_quick(const Batch& batch) const {
  return pending_.size() == 1 && !batch.told && !batch.wants_sync && !batch.begins &&
         batch.erases.empty() && batch.bytes.size() <= kQuickBytes && lost_.empty();
}

void FileStore::write_out() {
  {
    const std::unique_lock turn(turn_mutex_, std::try_to_lock);
    bool quick = false;
    {
      const std::lock_guard lock(mutex_);
      if (pending_.empty()) return;
      quick = turn && is_quick(pending_.front());
      if (quick) pending_.front().in_flight = true;  // nothing joins it that needs a sync
      if (!quick && std::exchange(pending_.back().told, true)) return;
    }
    if (quick) {
      take_turn();
      return;
    }
  }
  // Whoever wakes wants both locks first, and would only sleep again.
  if (on_pending) on_pending();
}

bool FileStore::turn() {
  const std::lock_guard turn(turn_mutex_);
  return take_turn();
}

bool FileStore::take_turn() {
  std::unique_lock lock(mutex_);
  if (!lost_.empty()) {
    const auto lost = std::exchange(lost_, {});
    lock.unlock();
    for (const auto& [stream, range] : lost) listener_->lost(stream, range);
    return true;
  }
  if (pending_.empty()) {
    if (!spares_.empty() && clock_.monotonic_ns() >= idle_at_ns_) spares_.clear();
    lock.unlock();
    return sync_if_due();
  }
  Batch& batch = pending_.front();  // a deque: calls may add behind it meanwhile
  batch.in_flight = true;
  lock.unlock();
  std::optional<Failure> failure = write_batch(batch);
  const bool tight = !failure && batch.begins && cuts_segments();
  lock.lock();
  if (failure) {
    const Ticket from = (failure->poisons ? durable_ : written_) + 1, through = next_ticket_ - 1;
    fail_all(*failure);
    lock.unlock();
    written_ = std::max(written_, through);
    if (from <= through) listener_->failed(from, through, failure->error);
    return true;
  }
  Batch done = std::move(batch);
  pending_.pop_front();
  is_written(done.bytes.size() - kBatchHeader);
  // Where space is short, segments are small, and what each has kept for deletions adds up to an eighth of them.
  const std::shared_ptr<Segment> roomy =
      done.begins && (tight ? may_shrink(*written_to_) : is_roomy(*written_to_)) ? written_to_
                                                                                 : nullptr;
  commit(done);
  keep_bytes(done);
  const bool index_now = done.begins && unindexed_.size() > options_.unindexed_segments;
  lock.unlock();

  if (roomy) shrink(*roomy);
  if (index_now) write_an_index();
  if (!done.given_up.empty()) give_up(done.given_up);
  if (done.last_ticket > 0) written_ = done.last_ticket;
  listener_->written(written_);
  if (!dirty_ && durable_ != written_) {
    durable_ = written_;
    listener_->durable(durable_);
  }
  return true;
}

// Memory that was just freed costs much to get again: the kernel clears it, page by page.
void FileStore::keep_bytes(Batch& batch) {
  if (spares_.size() < kSpareBytes &&
      std::max(batch.bytes.capacity(), batch.undo.capacity() * sizeof(UndoStep)) <=
          2 * options_.batch_bytes) {
    batch.bytes.clear();
    batch.undo.clear();
    spares_.push_back({std::move(batch.bytes), std::move(batch.undo)});
  }
  idle_at_ns_ = clock_.monotonic_ns() + kIdleNs;
}

std::optional<FileStore::Failure> FileStore::write_batch(Batch& batch) {
  if (batch.begins)
    if (auto failure = begin_segment(batch)) return failure;
  File& file = batch.file ? *batch.file : *active_file_;
  write_batch_header(batch.bytes.data(),
                     {batch.number, batch.count, static_cast<uint32_t>(batch.bytes.size()),
                      batch.last_stream, batch.last_seq, batch.begins ? 0 : synced_number_},
                     batch.segment->key, batch.offset);
  if (auto written = write_all(file, bytes_of(batch.bytes), batch.offset); !written) {
    // What a full disk did not take can be written again in the same place; on any other fault
    // nothing is known about the place. A segment that has just begun is left behind (I3).
    const bool full = written.error().sys_errno == ENOSPC;
    return Failure{written.take_error(), !full, batch.begins};
  }
  const bool sync = batch.wants_sync || !batch.erases.empty();
  if (sync)
    if (auto laid = lay_ahead(file, batch); !laid)
      return Failure{laid.take_error(), true, batch.begins};
  if (sync)
    if (auto synced = sync_messages(file); !synced)
      return Failure{synced.take_error(), true, batch.begins};
  // The deletions are on the disk and stand. What cannot be overwritten now is, before a checkpoint
  // forgets which bodies they were.
  if (!erase_bodies(batch.erases))
    unfinished_.insert(unfinished_.end(), batch.erases.begin(), batch.erases.end());
  counts_.commits.fetch_add(1, std::memory_order_relaxed);
  counts_.bytes.fetch_add(batch.bytes.size(), std::memory_order_relaxed);
  if (batch.file) active_file_ = batch.file;
  if (batch.begins) synced_number_ = 0;
  last_written_ = {batch.segment->key, batch.number, batch.last_stream, batch.last_seq};
  if (sync) synced_number_ = batch.number;
  if (sync) mark_synced(last_written_);
  if (!sync && !dirty_) sync_at_ns_ = clock_.monotonic_ns() + options_.sync_interval_ns;
  dirty_ = !sync;
  return {};
}

Result<void> FileStore::sync_messages(File& file) {
  const int64_t began = clock_.monotonic_ns();
  auto synced = file.sync();
  counts_.syncs.fetch_add(1, std::memory_order_relaxed);
  counts_.sync_ns.fetch_add(clock_.monotonic_ns() - began, std::memory_order_relaxed);
  return synced;
}

// A sync of blocks that were never written before also has to note that they are, which takes
// about as long as the sync itself. So zeros are written for several small batches at once.
// An fdatasync of 50 KB then takes 135 instead of 210 us. For 200 KB the zeros do not pay.
Result<void> FileStore::lay_ahead(File& file, const Batch& batch) {
  const uint64_t end = batch.offset + batch.bytes.size();
  if (end <= laid_end_ || batch.bytes.size() > kLayForBytes) return {};
  const uint64_t from = std::min(next_page(end), batch.segment->capacity);
  const uint64_t to = std::min(from + kLayBytes, batch.segment->capacity);
  static constexpr std::array<std::byte, 64u << 10> kZeros{};
  for (uint64_t at = from; at < to; at += kZeros.size()) {
    const auto zeros = std::span(kZeros).first(std::min(kZeros.size(), to_size(to - at)));
    auto written = write_all(file, zeros, at);
    if (!written && written.error().sys_errno != ENOSPC) return written;
    if (!written) break;  // it can be done without
  }
  laid_end_ = to;
  return {};
}

// Before anybody is told. Without it a batch that is damaged later can be taken for one that a kill
// cut, so a disk that does not take it is no reason to fail what is safe.
void FileStore::mark_synced(const SyncMark& mark) {
  if (!mark_file_) {
    auto file = vfs_.open(SyncMark::kName, Vfs::Mode::create);
    if (!file) return;
    mark_file_ = std::move(file).value();
  }
  (void)write_all(*mark_file_, bytes_of(encode_mark(mark)), 0);
}

std::optional<FileStore::Failure> FileStore::begin_segment(Batch& batch) {
  if (dirty_ && active_file_) {
    if (auto synced = active_file_->sync(); !synced)
      return Failure{synced.take_error(), true, false};
    dirty_ = false;
  }
  if (auto erased = erase_bodies(unfinished_); !erased)
    return Failure{erased.take_error(), false, false};
  unfinished_.clear();
  if (auto kept = keep_poisoned_index(*batch.segment); !kept)
    return Failure{kept.take_error(), false, false};
  std::shared_ptr<File> file;
  auto created = create_segment_file(*batch.segment, file);
  const auto takes_reserve = [&](const Result<void>& result) {
    if (result || result.error().sys_errno != ENOSPC || !batch.makes_room || !use_reserve())
      return false;
    batch.on_reserve = true;
    return true;
  };
  if (takes_reserve(created)) created = create_segment_file(*batch.segment, file);
  if (!created) {
    (void)vfs_.remove(SegmentFiles::data_name(batch.segment->id));
    return Failure{created.take_error(), false, false};
  }
  const Checkpoint checkpoint{++state_.generation, std::move(batch.checkpoint)};
  checkpoint_bytes_.store(checkpoint.body.size(), std::memory_order_relaxed);
  bool replaces = false;
  auto saved = save_checkpoint(vfs_, checkpoint, &replaces);
  if (takes_reserve(saved)) saved = save_checkpoint(vfs_, checkpoint, &replaces);
  // A file that stayed would take the little space there is, and so would that of the next attempt.
  if (!saved && !replaces) (void)vfs_.remove(SegmentFiles::data_name(batch.segment->id));
  if (!saved) return Failure{saved.take_error(), false, replaces};
  if (batch.on_reserve) restore_reserve();  // with what the segment has left of it
  batch.file = std::move(file);
  return {};
}

// What was written to a poisoned segment after its last good sync may be gone after a power cut.
// Its index could not be made again then, so here it is saved, and what is gone is found to be
// lost.
Result<void> FileStore::keep_poisoned_index(const Segment& next) {
  std::shared_ptr<Segment> before;
  LiveParts parts;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& segment : state_.segments) {
      if (segment.get() == &next) break;
      before = segment;
    }
    if (!before || !before->poisoned) return {};
    parts = before->live_parts;
  }
  // It has no messages, or recovery has synced them and has written their index.
  if (parts.empty()) return {};
  // Its name is synced with the next segment's.
  return SegmentFiles::write_index(vfs_, *before, parts, true);
}

Result<void> FileStore::create_segment_file(const Segment& segment, std::shared_ptr<File>& file) {
  const std::string name = SegmentFiles::data_name(segment.id);
  // A segment that was given up has its blocks written already, which halves the cost of a sync.
  laid_end_ = 0;
  if (vfs_.rename("spare", name).ok()) {
    laid_end_ = segment.capacity;
    auto opened = vfs_.open(name, Vfs::Mode::existing);
    if (!opened) return opened.take_error();
    file = std::move(opened).value();
  } else {
    auto opened = vfs_.open(name, Vfs::Mode::create);
    if (!opened) return opened.take_error();
    file = std::move(opened).value();
  }
  PIPIT_TRY(file->allocate(segment.capacity));
  PIPIT_TRY(file->truncate(segment.capacity));
  std::string header;
  write_segment_header(header, {segment.id, segment.key, segment.capacity, vfs_.boot()});
  PIPIT_TRY(write_all(*file, bytes_of(header), 0));
  PIPIT_TRY(file->sync());
  return vfs_.sync_names();
}

Result<void> FileStore::erase_bodies(const std::vector<Erase>& erases) {
  for (const Erase& erase : erases) {
    auto opened = files_.data(*erase.segment);
    if (!opened) return opened.take_error();
    const std::shared_ptr<File> file = opened.value();
    // The header stays: it tells where the next record begins.
    std::byte header[kRecordHeader];
    auto n = read_all(*file, header, erase.entry.offset);
    if (!n) return n.take_error();
    const auto parsed = read_record_header(std::span(header).first(n.value()), erase.segment->key,
                                           erase.entry.offset, options_.verify);
    if (!parsed) continue;  // damaged: nobody can read it
    const size_t body = get<uint32_t>(header + 4) - kRecordHeader;
    PIPIT_TRY(
        write_all(*file, bytes_of(std::string(body, '\0')), erase.entry.offset + kRecordHeader));
    PIPIT_TRY(file->sync());
  }
  return {};
}

void FileStore::commit(Batch& batch) {
  for (const auto& [stream, seq] : batch.touched)
    stream->committed_seq = std::max(stream->committed_seq, seq);
  state_.let_go(batch.undo);
  if (batch.begins) {
    // In front of the one that has begun; later ones may have been planned already.
    const auto begun = std::find(state_.segments.begin(), state_.segments.end(), batch.segment);
    if (begun != state_.segments.begin()) unindexed_.push_back(*std::prev(begun));
    if (!batch.given_up.empty()) forget(batch.given_up);
    half_begun_ = full_ = cannot_rewrite_ = false;
    written_to_ = batch.segment;
    weigh_folder();
    report_indexes();
    if (on_sealed) on_sealed();
  }
  if (batch.begins) room_wanted_ = room_bytes();
  committed_end_ = batch.offset + batch.bytes.size();
  if (displaced_) return;  // a deletion: what is new is not admitted
  blocked_until_ns_ = 0;
  // A deletion finds room where a message does not.
  if (!batch.makes_room || (batch.begins && !batch.on_reserve)) failing_ = false;
  if (!batch.makes_room && std::max(batch.first_bytes, batch.bytes.size()) >= no_room_.bytes)
    no_room_ = {};
}

void FileStore::forget(const std::vector<std::shared_ptr<Segment>>& segments) {
  const auto is_given_up = [&](const std::shared_ptr<Segment>& segment) {
    return std::find(segments.begin(), segments.end(), segment) != segments.end();
  };
  for (const auto* streams : {&state_.streams, &state_.dropping})
    for (const auto& [id, stream] : *streams)
      std::erase_if(stream->parts, [&](const auto& part) { return is_given_up(part->segment); });
  for (const auto& segment : segments) files_.forget(*segment);
  std::erase_if(state_.segments, is_given_up);
  std::erase_if(unindexed_, is_given_up);
}

void FileStore::fail_all(const Failure& failure) {
  ++taken_back_;
  if (failure.error.sys_errno != ENOSPC) {
    no_room_ = {};
  } else if (!pending_.empty() && pending_.front().begins) {
    const Batch& first = pending_.front();
    (void)tighten(first.segment->capacity);
    if (!first.makes_room && first.first_bytes > 0)
      no_room_ = {first.first_bytes, clock_.monotonic_ns() + options_.no_room_ns};
  }
  for (; !pending_.empty(); pending_.pop_back()) {
    Batch& batch = pending_.back();
    state_.take_back(batch.undo);
    records_ = batch.records_before;
    // Numbers rise also over batches that failed; those of a segment never begun do not count.
    if (batch.begins) number_ = batch.number_before;
  }
  for (const auto& [id, stream] : state_.streams) {
    stream->last_ticket = 0;
    stream->ids_from = 0;  // sequences that it left behind come again
  }
  names_.clear();
  state_.active().end = committed_end_;
  is_written(pending_bytes_);
  if (failure.poisons) {
    state_.active().poisoned = true;
    dirty_ = false;  // never again on this one
  }
  if (failure.half_begun) half_begun_ = true;
  if (failure.error.sys_errno == ENOSPC) full_ = true;
  must_roll_ = half_begun_ || state_.active().poisoned;
  blocked_until_ns_ = clock_.monotonic_ns() + options_.retry_ns;
  if (!displaced_) blocked_by_ = failure.error;
  failing_ = true;
  waits_for_space_ = false;  // publishers have to learn of the failure
}

// With the lock. What is damaged stays as it was found.
bool FileStore::may_shrink(const Segment& segment) { return !segment.damaged && !segment.poisoned; }

// True if each sealed segment is cut to its records. Under a memory limit, segments end long before they are full.
bool FileStore::cuts_segments() {
  return options_.disk_limit != nullptr || options_.memory->limit != 0 || is_tight();
}

bool FileStore::is_roomy(const Segment& segment) {
  return may_shrink(segment) && segment.end <= segment.capacity / 2;
}

// Gives back what a sealed segment was allocated and has not used: each start leaves one behind.
void FileStore::shrink(const Segment& segment) {
  if (auto file = files_.data(segment)) (void)file.value()->truncate(segment.end);
}

void FileStore::give_up(const std::vector<std::shared_ptr<Segment>>& segments) {
  std::vector<std::string> unneeded;
  for (const auto& segment : segments) {
    std::string name = SegmentFiles::data_name(segment->id);
    (void)vfs_.remove(SegmentFiles::index_name(segment->id));
    // What was damaged is kept for somebody to look at.
    if (segment->damaged)
      (void)vfs_.rename(name, name + ".damaged");
    else
      unneeded.push_back(std::move(name));
  }
  recycle(unneeded);
}

bool FileStore::sync_if_due() {
  if (!dirty_ || clock_.monotonic_ns() < sync_at_ns_) return false;
  if (auto synced = sync_messages(*active_file_); !synced) {
    {
      const std::lock_guard lock(mutex_);
      fail_all({synced.error(), true, false});
    }
    listener_->failed(durable_ + 1, written_, synced.error());
    return true;
  }
  dirty_ = false;
  synced_number_ = last_written_.number;
  mark_synced(last_written_);
  durable_ = written_;
  listener_->durable(durable_);
  return true;
}

}  // namespace pipit::js::store

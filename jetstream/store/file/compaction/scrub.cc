// The search for damage in sealed segments, before somebody needs what it took. A round goes
// through all of them, one a call; where it is stands in a small file, so that a round goes on
// after a restart and does not begin anew with each. Nothing depends on that file: it is not
// synced, and one that is damaged costs a round.
#include <algorithm>
#include <map>

#include "jetstream/store/file/file_store.h"
#include "jetstream/store/records/segment_scan.h"
#include "jetstream/store/state/checkpoint.h"

namespace pipit::js::store {
namespace {

constexpr size_t kComparedAtOnce = 4096;  // messages
constexpr const char* kName = "scrub";
constexpr uint32_t kMagic = 0x52435350;  // "PSCR"
constexpr uint32_t kScrubVersion = 1;
constexpr size_t kSize = 32, kSummed = kSize - 8;

}  // namespace

// With the lock.
void FileStore::keep_scrub() {
  std::string out(kSize, '\0');
  store::put(out.data(), kMagic);
  store::put(out.data() + 4, kScrubVersion);
  store::put(out.data() + 8, scrub_.after);
  store::put(out.data() + 16, scrub_.ended_ns);
  store::put(out.data() + kSummed, checksum(bytes_of(out).first(kSummed)));
  if (auto file = vfs_.open(kName, Vfs::Mode::create))
    (void)write_all(*file.value(), bytes_of(out), 0);
}

void FileStore::load_scrub() {
  scrub_ = {0, clock_.wall_ns()};
  std::string in(kSize, '\0');
  if (auto file = vfs_.open(kName, Vfs::Mode::existing)) {
    const auto n = read_all(*file.value(), std::as_writable_bytes(std::span(in)), 0);
    if (n && n.value() == kSize && get<uint32_t>(in.data()) == kMagic &&
        get<uint32_t>(in.data() + 4) == kScrubVersion &&
        get<uint64_t>(in.data() + kSummed) == checksum(bytes_of(in).first(kSummed))) {
      scrub_.after = get<uint64_t>(in.data() + 8);
      scrub_.ended_ns = std::min(scrub_.ended_ns, get<int64_t>(in.data() + 16));
      return;
    }
  }
  keep_scrub();
}

int64_t FileStore::scrub_due_ns(int64_t period_ns) {
  const std::lock_guard lock(mutex_);
  if (scrub_.after != 0) return 0;
  const int64_t now = clock_.wall_ns();
  scrub_.ended_ns = std::min(scrub_.ended_ns, now);  // the clock may have been set back
  return std::max<int64_t>(0, scrub_.ended_ns + period_ns - now);
}

bool FileStore::scrub() {
  std::shared_ptr<Segment> segment;
  std::optional<PinnedSegment> pin;
  std::shared_ptr<File> file;
  uint64_t end = 0;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& candidate : state_.segments) {
      if (candidate == written_to_) break;
      if (candidate->live > 0 && candidate->id > scrub_.after &&
          (!segment || candidate->id < segment->id))
        segment = candidate;
    }
    scrub_.after = segment ? segment->id : 0;
    if (!segment) scrub_.ended_ns = clock_.wall_ns();
    keep_scrub();
    if (segment) {
      end = segment->end;
      auto opened = files_.data(pin.emplace(segment, mutex_));
      if (!opened) return note_unreadable(opened.error()), true;
      file = opened.value();
    }
  }
  if (!segment) {
    // A quiet server may keep its checkpoint for so long that both copies get damage.
    if (const auto loaded = load_checkpoint(vfs_); !loaded || loaded.value().damaged > 0)
      renew_checkpoint();
    return false;
  }
  FileWindow bytes(file, end);
  moved_ += end;
  std::map<StreamId, SequenceSet> good;
  SegmentScan scan(bytes, segment->format, options_.verify);
  for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;)
    if (found == SegmentScan::Found::record && scan.parsed().body_good &&
        scan.parsed().record.kind == RecordKind::message)
      good[scan.parsed().record.stream].insert(
          {scan.parsed().record.seq, scan.parsed().record.seq});
  if (bytes.has_failed()) return note_unreadable(bytes.status().error()), true;

  std::vector<std::pair<StreamId, SequenceRange>> parts;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [id, stream] : state_.streams)
      for (const auto& part : stream->parts)
        if (part->segment == segment && part->live > 0)
          parts.emplace_back(id, SequenceRange{part->first_seq, part->last_seq});
  }
  std::vector<std::pair<StreamId, uint64_t>> missing;
  for (const auto& [id, range] : parts) {
    const SequenceSet& found = good[id];
    for (uint64_t from = range.first; from <= range.last;) {
      std::vector<IndexEntry> wanted;
      auto resume = search(id, {}, {from, range.last}, kComparedAtOnce, wanted);
      if (!resume || wanted.empty()) break;  // the rest went meanwhile
      for (const IndexEntry& entry : wanted)
        if (!found.contains(entry.seq)) missing.emplace_back(id, entry.seq);
      from = std::max(resume.value(), from + 1);
    }
  }
  const std::lock_guard lock(mutex_);
  for (const auto& [id, seq] : missing) {
    Stream* const stream = state_.find(id);
    if (!stream) continue;
    auto place = state_.locate(*stream, seq, View::under_way);
    // Deleted meanwhile, or written again elsewhere.
    if (!place || !place.value() || place.value()->part->segment != segment) continue;
    if (!state_.remove(*stream, {seq, seq}, nullptr)) continue;
    state_.lose(*stream, {seq, seq});
    lost_.emplace_back(id, SequenceRange{seq, seq});
    segment->damaged = true;
    if (on_pending) on_pending();
  }
  return true;
}

bool FileStore::find_missing() {
  const std::shared_ptr<Segment> segment = files_.incomplete();
  if (!segment) return false;
  std::unique_lock lock(mutex_);
  if (segment->is_retired) return files_.counted(segment), true;
  const PinnedSegment pin(segment, mutex_);
  lock.unlock();
  auto bytes = FileWindow::open(files_.data(pin), segment->end);
  std::map<StreamId, std::vector<SequenceRange>> damaged;
  if (bytes)
    damaged = damaged_sequences(bytes.value(), segment->format, segment->end, options_.verify);
  if (bytes && !bytes.value().has_failed()) {
    lock.lock();
    for (const auto& [id, stream] : state_.streams) {
      for (const auto& part : stream->parts) {
        // Deletions under way may be taken back, with what they counted: then another time.
        if (part->segment != segment || part->live_index || !part->leaving.empty()) continue;
        auto index = files_.index(pin, part->count, id);
        if (!index || index.value()->size() == part->count) continue;
        auto lost = state_.recount(*stream, *part, *index.value(), damaged[id]);
        if (!lost) continue;
        segment->damaged = true;
        for (const SequenceRange range : lost.value()) lost_.emplace_back(id, range);
        if (on_pending) on_pending();
      }
    }
  }
  files_.counted(segment);
  return true;
}

}  // namespace pipit::js::store

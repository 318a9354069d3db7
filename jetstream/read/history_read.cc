#include "jetstream/read/history_read.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "jetstream/setup/pattern_set.h"
#include "protocol/subject.h"

namespace pipit::js {
namespace {

constexpr size_t kHistoryListed = 512;  // sequences for one batch
constexpr uint64_t kShortRange = 4096;  // sequences
constexpr uint64_t kProbedRange = 64;   // sequences

constexpr int64_t kStepNs = 5'000'000;

using Sequences = std::vector<uint64_t>;
using Want = RangeSearch::Want;

store::SubjectFilter filter_for(const HistoryQuery& query) {
  store::SubjectFilter filter = filter_of(query.subject);
  if (!query.is_visible || !filter.literal.empty()) return filter;
  filter.matches = [&query](std::string_view subject) {
    return proto::matches(query.subject, subject) && query.is_visible(subject);
  };
  filter.prefix_is_all = false;
  filter.name = {};
  return filter;
}

}  // namespace

class HistoryRead::Work {
 public:
  Work(const StreamSetup& stream, const HistoryQuery& query,
       std::unique_ptr<store::Snapshot> snapshot)
      : stream_(stream),
        query_(query),
        snapshot_(std::move(snapshot)),
        filter_(filter_for(query)),
        older_(*snapshot_, filter_, {1, query.position}, Want::last,
               query.count > 0 || query.wants_previous ? query.count + 1 : 0),
        newer_(*snapshot_, filter_,
               {std::min(query.position, snapshot_->through()) + 1, UINT64_MAX}, Want::first,
               kHistoryListed) {}

  // True: batch() is complete. A search that is complete costs nothing when it is run again.
  Result<bool> run(RangeSearch::Now now) {
    const int64_t deadline_ns = now() + kStepNs;
    if (batch_.gaps.empty()) {
      if (auto done = older_.run(now, deadline_ns); !done || !done.value()) return done;
      if (!query_.backwards && older_.found().size() <= kHistoryListed)
        if (auto done = newer_.run(now, deadline_ns); !done || !done.value()) return done;
      PIPIT_TRY(read(batch_));
      PIPIT_TRY(begin_gaps());
    }
    if (before_gap_) {
      if (auto done = before_gap_->run(now, deadline_ns); !done || !done.value()) return done;
      if (!before_gap_->found().empty()) batch_.previous = before_gap_->found().front();
    }
    while (next_range_ < end_range_) {
      PIPIT_TRY(examine_next_ranges());
      if (now() > deadline_ns) break;
    }
    return next_range_ >= end_range_;
  }
  HistoryBatch& batch() { return batch_; }

 private:
  Result<void> read(HistoryBatch& batch) {
    Sequences listed = older_.found();
    const bool is_all = query_.position >= snapshot_->through() ||
                        (listed.size() <= kHistoryListed && newer_.found().size() < kHistoryListed);
    if (listed.size() > query_.count) {
      batch.previous = listed.front();
      listed.erase(listed.begin());
    }
    if (query_.backwards) return read_backwards(listed, batch);
    listed.insert(listed.end(), newer_.found().begin(), newer_.found().end());
    size_t done = 0;
    for (; done < listed.size() && bytes_ < query_.max_bytes; ++done)
      PIPIT_TRY(add(listed[done], batch));
    batch.is_at_end = is_all && done == listed.size();
    batch.through =
        batch.is_at_end ? std::max(snapshot_->through(), query_.position) : listed[done - 1];
    return {};
  }

  Result<void> add(uint64_t seq, HistoryBatch& batch) {
    auto found = snapshot_->read(seq);
    if (found.has_failed()) return found.error();
    if (found.is_gone()) return {};
    const store::StoredMessage& message = batch.messages.emplace_back(std::move(found).value());
    bytes_ += message.subject.size() + message.headers.size() + message.payload.size();
    return {};
  }

  Result<void> read_backwards(Sequences& listed, HistoryBatch& batch) {
    for (; !listed.empty() && bytes_ < query_.max_bytes; listed.pop_back())
      PIPIT_TRY(add(listed.back(), batch));
    if (!listed.empty()) batch.previous = listed.back();
    std::ranges::reverse(batch.messages);
    batch.through = std::min(query_.position, snapshot_->through());
    return {};
  }

  // Whether the stream has every sequence after `after`, up to `last`. `after` never decreases. A count may walk a whole
  // segment, so short ranges are listed. In memory, each count of a stream with holes walks to its end, so long ranges are
  // then listed as well. A first, small list suffices where many are missing.
  Result<bool> has_all_between(uint64_t after, uint64_t last) {
    const bool may_count = !(has_hole_ && stream_.config.storage == StorageKind::memory);
    after = std::max(after, listed_through_);
    for (uint64_t most = kProbedRange; after < last; most = kShortRange) {
      const uint64_t count = std::min(last - after, most);
      const auto all =
          snapshot_->list_range({}, {after + 1, after + count}, static_cast<size_t>(count));
      if (!all) return all.error();
      if (all.value().size() < count) return false;
      listed_through_ = after += count;
      if (may_count && last - after > kShortRange) break;
    }
    if (last <= after) return true;
    const auto from_first = snapshot_->count({}, after + 1),
               behind = snapshot_->count({}, last + 1);
    if (!from_first) return from_first.error();
    if (!behind) return behind.error();
    return from_first.value() - behind.value() == last - after;
  }

  // False if a limit or rollups apply to each of several subjects, or messages have their own times to live.
  bool removes_oldest_first() const {
    const StreamConfig& config = stream_.config;
    const bool is_by_subject = config.max_msgs_per_subject > 0 || config.allow_rollup;
    return !config.allow_msg_ttl && (!is_by_subject || !filter_.literal.empty());
  }

  // Whether an older matching message is still there, which limits would have removed first. `range` indexes HistoryBatch::gaps.
  bool follows_kept_message(size_t range) const {
    const uint64_t previous = range == 0 ? batch_.previous : batch_.messages[range - 1].seq;
    return removes_oldest_first() && previous != 0 && previous >= query_.origin.first_seq;
  }

  // Whether the ranges from `first` to `last` have every sequence whose absence could be a gap.
  Result<bool> are_complete(size_t first, size_t last) {
    const uint64_t start = query_.count > 0 ? batch_.previous : query_.position;
    uint64_t after = first == 0 ? start : batch_.messages[first - 1].seq;
    if (follows_kept_message(first)) after = std::max(after, query_.origin.known_through);
    return has_all_between(
        after, last < batch_.messages.size() ? batch_.messages[last].seq - 1 : batch_.through);
  }

  Result<void> begin_gaps() {
    batch_.gaps.resize(batch_.messages.size() + 1);
    if (!query_.wants_gaps) return {};
    next_range_ = 1;
    stride_ = end_range_ = query_.backwards ? batch_.messages.size() : batch_.gaps.size();
    if (query_.backwards) {
      // The next page ends before this range. A request for one message must not wait for a copy's origin.
      if (batch_.previous != 0 && !follows_kept_message(0)) next_range_ = 0;
      return {};
    }
    const auto is_complete = are_complete(0, 0);
    if (!is_complete) return is_complete.error();
    if (is_complete.value()) return {};
    next_range_ = 0;
    stride_ = 1;
    if (removes_oldest_first() && !query_.wants_previous && query_.count == 0)
      before_gap_.emplace(*snapshot_, filter_, store::SequenceRange{1, query_.position}, Want::last,
                          1);
    return {};
  }

  // Examines many ranges at once while they are complete, and bisects them otherwise.
  Result<void> examine_next_ranges() {
    stride_ = std::min(stride_, end_range_ - next_range_);
    const auto is_complete = are_complete(next_range_, next_range_ + stride_ - 1);
    if (!is_complete) return is_complete.error();
    const bool is_leading = next_range_ == 0 && !query_.backwards;
    if (!is_complete.value() && !is_leading) has_hole_ = true;
    if (is_complete.value()) {
      next_range_ += stride_;
      stride_ *= 2;
    } else if (stride_ > 1) {
      stride_ /= 2;
    } else {
      batch_.gaps[next_range_] =
          follows_kept_message(next_range_) ? HistoryGap::undecided : HistoryGap::possible;
      ++next_range_;
    }
    if (is_leading) stride_ = end_range_;
    return {};
  }

  const StreamSetup& stream_;
  const HistoryQuery& query_;
  const std::unique_ptr<store::Snapshot> snapshot_;
  const store::SubjectFilter filter_;
  RangeSearch older_, newer_;              // up to the position, and after it
  std::optional<RangeSearch> before_gap_;  // for a match that shows that the gap had none
  HistoryBatch batch_;
  size_t bytes_ = 0;
  size_t next_range_ = 0,
         end_range_ = 0;  // the entries of batch_.gaps that are still to be examined
  size_t stride_ = 1;     // how many of them are examined next
  uint64_t listed_through_ =
      0;                   // has_all_between() need not look at sequences up to this one again
  bool has_hole_ = false;  // a sequence is missing after a stored message
};

HistoryRead::HistoryRead(SetupRef stream, HistoryQuery query)
    : stream_(std::move(stream)), query_(std::move(query)) {}

HistoryRead::~HistoryRead() = default;

std::optional<Result<HistoryBatch>> HistoryRead::step(RangeSearch::Now now) {
  if (work_ == nullptr) {
    auto snapshot = stream_->store->snapshot(stream_->id);
    if (!snapshot) return Result<HistoryBatch>(snapshot.take_error());
    if (query_.since_ns != 0) {
      auto first = stream_->store->first_since(stream_->id, query_.since_ns);
      if (!first) return Result<HistoryBatch>(first.take_error());
      query_.position = first.value() - 1;
    }
    work_ = std::make_unique<Work>(*stream_, query_, std::move(snapshot).value());
  }
  Result<bool> done = work_->run(now);
  if (done && !done.value()) return std::nullopt;
  const std::unique_ptr<Work> work = std::move(work_);
  if (!done) return Result<HistoryBatch>(done.take_error());
  work->batch().position = query_.position;
  return Result<HistoryBatch>(std::move(work->batch()));
}

}  // namespace pipit::js

#include "jetstream/read/history_read.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "jetstream/setup/pattern_set.h"
#include "protocol/subject.h"

namespace pipit::js {
namespace {

constexpr size_t kHistoryListed = 512;  // sequences for one batch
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
               finds_previous() ? query.count + 1 : 0),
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
      PIPIT_TRY(examine(next_range_++));
      if (now() > deadline_ns) break;
    }
    return next_range_ >= end_range_;
  }
  HistoryBatch& batch() { return batch_; }

 private:
  bool finds_previous() const {
    return query_.count > 0 || query_.since_ns != 0 || query_.wants_previous;
  }

  // The sequence after which the first range begins. The times of removed messages are unknown, so the range of a start time
  // includes the sequences that are missing just before it.
  uint64_t start() const {
    if (query_.count > 0) return batch_.previous;
    if (query_.since_ns == 0 || query_.position == 0) return query_.position;
    return batch_.previous != 0 ? batch_.previous : query_.position - 1;
  }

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

  Result<void> examine(size_t range) {
    uint64_t after = range == 0 ? start() : batch_.messages[range - 1].seq;
    const uint64_t last =
        range < batch_.messages.size() ? batch_.messages[range].seq - 1 : batch_.through;
    const bool follows_kept = follows_kept_message(range);
    if (follows_kept) after = std::max(after, query_.origin.known_through);
    batch_.gaps[range] = HistoryGap::none;
    if (after >= last) return {};
    const auto is_complete = snapshot_->has_all({after + 1, last});
    if (!is_complete) return is_complete.error();
    // A request for one message must not wait for a copy's origin.
    const bool may_wait = !query_.backwards || query_.count > 1;
    if (!is_complete.value())
      batch_.gaps[range] = follows_kept && may_wait ? HistoryGap::undecided : HistoryGap::possible;
    return {};
  }

  Result<void> begin_gaps() {
    batch_.position = query_.since_ns != 0 ? start() : query_.position;
    batch_.gaps.resize(batch_.messages.size() + 1);
    if (!query_.wants_gaps) return {};
    next_range_ = 1;
    end_range_ = query_.backwards ? batch_.messages.size() : batch_.gaps.size();
    if (query_.backwards) {
      if (batch_.previous != 0) next_range_ = 0;  // the next page ends before this range
      return {};
    }
    PIPIT_TRY(examine(0));
    if (batch_.gaps.front() == HistoryGap::none || finds_previous() || !removes_oldest_first())
      return {};
    before_gap_.emplace(*snapshot_, filter_, store::SequenceRange{1, query_.position}, Want::last,
                        1);
    next_range_ = 0;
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
};

HistoryRead::HistoryRead(SetupRef stream, HistoryQuery query)
    : stream_(std::move(stream)), query_(std::move(query)) {}

HistoryRead::~HistoryRead() = default;

std::optional<Result<HistoryBatch>> HistoryRead::step(RangeSearch::Now now) {
  if (work_ == nullptr) {
    // This precedes the snapshot, so that a message that is removed in between leaves a gap.
    if (query_.since_ns != 0) {
      auto first = stream_->store->first_since(stream_->id, query_.since_ns);
      if (!first) return Result<HistoryBatch>(first.take_error());
      query_.position = first.value() - 1;
    }
    auto snapshot = stream_->store->snapshot(stream_->id);
    if (!snapshot) return Result<HistoryBatch>(snapshot.take_error());
    work_ = std::make_unique<Work>(*stream_, query_, std::move(snapshot).value());
  }
  Result<bool> done = work_->run(now);
  if (done && !done.value()) return std::nullopt;
  const std::unique_ptr<Work> work = std::move(work_);
  if (!done) return Result<HistoryBatch>(done.take_error());
  return Result<HistoryBatch>(std::move(work->batch()));
}

}  // namespace pipit::js

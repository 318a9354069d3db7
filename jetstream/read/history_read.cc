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
    if (!before_gap_) {
      if (auto done = older_.run(now, deadline_ns); !done || !done.value()) return done;
      if (!query_.backwards && older_.found().size() <= kHistoryListed)
        if (auto done = newer_.run(now, deadline_ns); !done || !done.value()) return done;
      PIPIT_TRY(read(batch_));
      if (!before_gap_) return true;
    }
    auto done = before_gap_->run(now, deadline_ns);
    batch_.has_gap = before_gap_->found().empty();
    return done;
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
    return find_gap(query_.count > 0 ? batch.previous : query_.position, batch);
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
    return {};
  }

  // Whether the stream has every sequence after `after`, up to `last`. A count may walk a whole segment, or a whole
  // stream in memory, so short ranges are listed.
  Result<bool> has_all_between(uint64_t after, uint64_t last) {
    if (last <= after) return true;
    const uint64_t wanted = last - after;
    if (wanted <= kShortRange) {
      const auto all = snapshot_->list({}, after + 1, static_cast<size_t>(wanted));
      if (!all) return all.error();
      return all.value().size() == wanted && all.value().back() == last;
    }
    const auto from_first = snapshot_->count({}, after + 1),
               behind = snapshot_->count({}, last + 1);
    if (!from_first) return from_first.error();
    if (!behind) return behind.error();
    return from_first.value() - behind.value() == wanted;
  }

  Result<void> find_last_gap(HistoryBatch& batch) {
    const auto has_all = has_all_between(batch.messages.front().seq, batch.through);
    if (!has_all) return has_all.error();
    if (has_all.value()) return {};
    batch.last_gap = batch.through;
    // A long range is assumed to contain the gap, to save a search.
    for (auto at = batch.messages.rbegin();
         at != batch.messages.rend() && batch.last_gap - at->seq <= kShortRange; ++at) {
      const auto is_complete = has_all_between(at->seq, batch.last_gap);
      if (!is_complete) return is_complete.error();
      if (!is_complete.value()) break;
      batch.last_gap = at->seq - 1;
    }
    return {};
  }

  // Limits remove the oldest messages first. So nothing is missing while an older matching message is still there, unless
  // the limit is for each of several subjects, or messages have their own times to live.
  Result<void> find_gap(uint64_t after, HistoryBatch& batch) {
    const StreamConfig& config = stream_.config;
    const bool in_any_order =
        config.allow_msg_ttl || (config.max_msgs_per_subject > 0 && filter_.literal.empty());
    if (!in_any_order && batch.previous != 0) return {};
    if (in_any_order && !batch.messages.empty()) PIPIT_TRY(find_last_gap(batch));
    const uint64_t last = batch.messages.empty() ? batch.through : batch.messages.front().seq - 1;
    const auto is_complete = has_all_between(after, last);
    if (!is_complete) return is_complete.error();
    if (is_complete.value()) return {};
    if (!in_any_order && !query_.wants_previous)
      before_gap_.emplace(*snapshot_, filter_, store::SequenceRange{1, after}, Want::last, 1);
    else
      batch.has_gap = true;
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

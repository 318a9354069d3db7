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

using Sequences = std::vector<uint64_t>;

class HistoryRead {
 public:
  HistoryRead(const StreamSetup& stream, const HistoryQuery& query, store::Snapshot& snapshot)
      : stream_(stream), query_(query), snapshot_(snapshot), filter_(filter_of(query.subject)) {
    if (!query.is_visible || !filter_.literal.empty()) return;
    filter_.matches = [&query](std::string_view subject) {
      return proto::matches(query.subject, subject) && query.is_visible(subject);
    };
    filter_.prefix_is_all = false;
    filter_.name = {};
  }

  Result<void> read(HistoryBatch& batch) {
    uint64_t after = query_.position;
    Sequences listed;
    if (query_.count > 0 || query_.wants_previous) {
      PIPIT_TRY(list_last(after, query_.count + 1, listed));
      if (listed.size() > query_.count) {
        batch.previous = listed.front();
        listed.erase(listed.begin());
      }
      if (query_.count > 0) after = batch.previous;
    }
    if (query_.backwards) return read_backwards(listed, batch);
    bool is_all = query_.position >= snapshot_.through();
    if (!is_all && listed.size() < kHistoryListed) {
      auto newer = snapshot_.list(filter_, query_.position + 1, kHistoryListed);
      if (!newer) return newer.take_error();
      is_all = newer.value().size() < kHistoryListed;
      listed.insert(listed.end(), newer.value().begin(), newer.value().end());
    }
    size_t done = 0;
    for (; done < listed.size() && bytes_ < query_.max_bytes; ++done)
      PIPIT_TRY(add(listed[done], batch));
    batch.is_at_end = is_all && done == listed.size();
    batch.through =
        batch.is_at_end ? std::max(snapshot_.through(), query_.position) : listed[done - 1];
    return find_gap(after, batch);
  }

 private:
  Result<void> add(uint64_t seq, HistoryBatch& batch) {
    auto found = snapshot_.read(seq);
    // After a failed read the store counts a damaged message as lost.
    if (!found) found = stream_.store->read(stream_.id, seq);
    if (!found && found.error().code == Errc::invalid_argument) return {};
    if (!found) return found.take_error();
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

  // The last `count` matching messages up to `last`. The store lists only forwards. So the start moves back in growing
  // steps until there are enough, and then by bisection while there are too many for one listing.
  Result<void> list_last(uint64_t last, size_t count, Sequences& listed) {
    const size_t most = 2 * count + 16;
    const uint64_t end = std::min(last, snapshot_.through()) + 1;
    uint64_t too_many = 0, too_few = end;
    for (uint64_t span = 8 * uint64_t{most};; span = std::min(span, UINT64_MAX / 4) * 4) {
      const uint64_t from =
          too_many != 0 ? too_many + (too_few - too_many) / 2 : end - std::min(span, end - 1);
      auto found = snapshot_.list(filter_, from, most);
      if (!found) return found.take_error();
      listed = std::move(found).value();
      listed.erase(std::ranges::lower_bound(listed, end), listed.end());
      if (listed.size() == most)
        too_many = from;
      else if (listed.size() < count && from > std::max<uint64_t>(too_many, 1))
        too_few = from;
      else
        break;
    }
    if (listed.size() > count)
      listed.erase(listed.begin(), listed.end() - static_cast<std::ptrdiff_t>(count));
    return {};
  }

  // Whether the stream has every sequence after `after`, up to `last`. A count may walk a whole segment, or a whole
  // stream in memory, so short ranges are listed.
  Result<bool> has_all_between(uint64_t after, uint64_t last) {
    if (last <= after) return true;
    const uint64_t wanted = last - after;
    if (wanted <= kShortRange) {
      const auto all = snapshot_.list({}, after + 1, static_cast<size_t>(wanted));
      if (!all) return all.error();
      return all.value().size() == wanted && all.value().back() == last;
    }
    const auto from_first = snapshot_.count({}, after + 1), behind = snapshot_.count({}, last + 1);
    if (!from_first) return from_first.error();
    if (!behind) return behind.error();
    return from_first.value() - behind.value() == wanted;
  }

  Result<void> find_last_gap(HistoryBatch& batch) {
    const auto has_all = has_all_between(batch.messages.front().seq, batch.through);
    if (!has_all) return has_all.error();
    if (has_all.value()) return {};
    batch.last_gap = batch.through;
    // A long range may have the gap, and is not searched for it.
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
    Sequences older;
    if (!in_any_order && !query_.wants_previous) PIPIT_TRY(list_last(after, 1, older));
    batch.has_gap = older.empty();
    return {};
  }

  const StreamSetup& stream_;
  const HistoryQuery& query_;
  store::Snapshot& snapshot_;
  store::SubjectFilter filter_;
  size_t bytes_ = 0;
};

}  // namespace

Result<HistoryBatch> read_history(const StreamSetup& stream, const HistoryQuery& query) {
  auto snapshot = stream.store->snapshot(stream.id);
  if (!snapshot) return snapshot.take_error();
  HistoryBatch batch;
  PIPIT_TRY(HistoryRead(stream, query, *snapshot.value()).read(batch));
  return batch;
}

}  // namespace pipit::js

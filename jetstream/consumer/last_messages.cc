#include "jetstream/consumer/last_messages.h"

#include <algorithm>
#include <utility>

#include "jetstream/consumer/message_search.h"
#include "jetstream/store/refusals.h"

namespace pipit::js {

LastMessages::LastMessages(std::vector<uint64_t> seqs, uint64_t removals)
    : seqs_(std::make_shared<const std::vector<uint64_t>>(std::move(seqs))),
      is_erased_(seqs_->size()),
      size_(seqs_->size()),
      removals_(removals) {}

// Returns the index of the first entry from `seq` on, but at least `first_`.
size_t LastMessages::index_of(uint64_t seq) const {
  if (size_ == 0 || seq <= (*seqs_)[first_]) return first_;
  return static_cast<size_t>(std::ranges::lower_bound(*seqs_, seq) - seqs_->begin());
}

bool LastMessages::contains(uint64_t seq) const {
  const size_t at = index_of(seq);
  return at < seqs_->size() && (*seqs_)[at] == seq && !is_erased_[at];
}

std::vector<uint64_t> LastMessages::list(uint64_t from, size_t most) const {
  std::vector<uint64_t> found;
  most = std::min(most, size_);
  found.reserve(most);
  for (size_t at = index_of(from); at < seqs_->size() && found.size() < most; ++at)
    if (!is_erased_[at]) found.push_back((*seqs_)[at]);
  return found;
}

void LastMessages::erase(store::SequenceRange range) {
  const std::vector<uint64_t>& seqs = *seqs_;
  for (size_t at = index_of(range.first); at < seqs.size() && seqs[at] <= range.last; ++at) {
    if (!is_erased_[at]) --size_;
    is_erased_[at] = true;
  }
  while (first_ < seqs.size() && is_erased_[first_]) ++first_;
}

void LastMessages::restrict_to(std::shared_ptr<const ConsumerFilter> filter) {
  filter_ = std::move(filter);
}

// Erases the gaps between the filter's matches, and so also the removed messages.
Result<void> LastMessages::apply_filter(const StreamSetup& stream) {
  constexpr size_t kListedAtOnce = 4096;
  for (size_t at = first_; at < seqs_->size();) {
    uint64_t from = (*seqs_)[at];
    const auto matches = stream.store->list(stream.id, filter_->for_store(), from, kListedAtOnce);
    if (!matches) return matches.error();
    for (const uint64_t seq : matches.value()) erase({std::exchange(from, seq + 1), seq - 1});
    if (matches.value().size() < kListedAtOnce) {
      erase({from, UINT64_MAX});
      break;
    }
    at = index_of(from);
  }
  filter_.reset();
  return {};
}

Result<void> LastMessages::update(const StreamSetup& stream, store::Patience patience) {
  constexpr size_t kCheckedAtOnce = 1024;
  if (size_ == 0) return {};
  const auto removed = stream.store->removed_since(stream.id, {}, removals_,
                                                   {(*seqs_)[first_], seqs_->back()}, SIZE_MAX);
  if (!removed) return removed.error();
  if (filter_) {
    if (patience == store::Patience::now) return store::too_slow();
    PIPIT_TRY(apply_filter(stream));
  } else if (removed.value().ranges) {
    for (const store::SequenceRange& range : *removed.value().ranges) erase(range);
  } else {
    if (patience == store::Patience::now && size_ > kCheckedAtOnce) return store::too_slow();
    for (auto seqs = list(0, kCheckedAtOnce); !seqs.empty();
         seqs = list(seqs.back() + 1, kCheckedAtOnce)) {
      const auto found = stream.store->find_removed(stream.id, seqs);
      if (!found) return found.error();
      for (const uint64_t seq : found.value().removed) erase({seq, seq});
      if (found.value().unknown.empty()) continue;
      if (patience == store::Patience::now) return store::too_slow();
      const store::RemovedMessages read = find_removed_on_disk(stream, found.value().unknown);
      if (!read.unknown.empty())
        return Error{Errc::io, 0, "consumer", "the index of the stream cannot be read"};
      for (const uint64_t seq : read.removed) erase({seq, seq});
    }
  }
  removals_ = removed.value().removals;
  return {};
}

}  // namespace pipit::js

#include "jetstream/setup/consumer_list.h"

#include <iterator>

#include "protocol/sorted_subjects.h"

namespace pipit::js {
namespace {

std::vector<std::string> counted_filters(const ConsumerSetup& consumer) {
  if (!consumer.rules().is_counted()) return {};
  std::vector<std::string> filters = consumer.filter().patterns();
  if (filters.empty()) filters.emplace_back(">");
  return filters;
}

}  // namespace

void ConsumerList::count_in(std::shared_ptr<std::atomic<size_t>> total) {
  const std::lock_guard lock(mutex_);
  if (total_) return;
  total_ = std::move(total);
  *total_ += all_.size();
}

bool ConsumerList::has_overlap(std::string_view filter, std::string_view except) {
  const std::lock_guard lock(mutex_);
  if (!by_filter_) {
    by_filter_.emplace();
    for (const ConsumerRef& each : all_) add_filters(*each);
  }
  return proto::find_colliding(
      *by_filter_, filter, [except](const auto& entry) { return entry.second->name() != except; });
}

void ConsumerList::add_filters(const ConsumerSetup& consumer) {
  if (!by_filter_) return;
  for (std::string& filter : counted_filters(consumer))
    by_filter_->emplace(std::move(filter), &consumer);
}

size_t ConsumerList::count_of_owner(std::string_view owner) const {
  const std::lock_guard lock(mutex_);
  const auto found = count_by_owner_.find(owner);
  return found == count_by_owner_.end() ? 0 : found->second;
}

void ConsumerList::add_to_indexes(const ConsumerSetup& consumer) {
  if (!consumer.owner().empty()) ++count_by_owner_[std::string(consumer.owner())];
  add_filters(consumer);
}

void ConsumerList::remove_from_indexes(const ConsumerSetup& consumer) {
  const auto owned = count_by_owner_.find(consumer.owner());
  if (owned != count_by_owner_.end() && --owned->second == 0) count_by_owner_.erase(owned);
  if (!by_filter_) return;
  for (const std::string& filter : counted_filters(consumer)) {
    auto [at, end] = by_filter_->equal_range(filter);
    while (at != end) at = at->second == &consumer ? by_filter_->erase(at) : std::next(at);
  }
}

}  // namespace pipit::js

#include "jetstream/consumer/consumer_setup.h"

#include <algorithm>
#include <utility>

#include "jetstream/read/message_lookup.h"
#include "protocol/subject.h"

namespace pipit::js {

ConsumerFilter::ConsumerFilter(const ConsumerConfig& config) {
  std::vector<std::string_view> patterns(config.filter_subjects.begin(),
                                         config.filter_subjects.end());
  if (!config.filter_subject.empty()) patterns.push_back(config.filter_subject);
  all_ = patterns.empty() || std::find(patterns.begin(), patterns.end(), ">") != patterns.end();
  if (all_) return;
  if (patterns.size() == 1) {
    only_ = patterns.front();
    return;
  }
  prefix_ = proto::literal_prefix(patterns.front());
  for (const std::string_view pattern : patterns) {
    const std::string_view prefix = proto::literal_prefix(pattern);
    const auto [end, other] =
        std::mismatch(prefix_.begin(), prefix_.end(), prefix.begin(), prefix.end());
    prefix_ = prefix_.substr(0, static_cast<size_t>(end - prefix_.begin()));
    if (!proto::has_wildcard(pattern)) {
      if (literals_.insert(pattern).second) subjects_.push_back(pattern);
      continue;
    }
    if (!wildcards_) wildcards_ = std::make_unique<PatternSet>();
    wildcards_->add(pattern);
  }
  std::sort(subjects_.begin(), subjects_.end());
}

std::shared_ptr<const ConsumerFilter> ConsumerFilter::make(ConsumerRef consumer) {
  struct Kept {
    explicit Kept(ConsumerRef c) : consumer(std::move(c)), filter(consumer->config) {}
    const ConsumerRef consumer;
    const ConsumerFilter filter;
  };
  const auto kept = std::make_shared<const Kept>(std::move(consumer));
  return {kept, &kept->filter};
}

bool ConsumerFilter::takes(std::string_view subject) const {
  if (all_) return true;
  if (!only_.empty()) return proto::matches(only_, subject);
  return literals_.contains(subject) || (wildcards_ && wildcards_->takes(subject));
}

store::SubjectFilter ConsumerFilter::for_store() const {
  if (all_) return {};
  if (!only_.empty()) return filter_of(only_);
  store::SubjectFilter filter;
  filter.matches = [this](std::string_view subject) { return takes(subject); };
  filter.prefix = prefix_;
  if (!wildcards_) filter.subjects = subjects_;
  return filter;
}

Result<store::Counted> ConsumerFilter::count(store::Store& store, store::StreamId stream,
                                             uint64_t from, store::Patience patience) const {
  store::Counted before;
  {
    const std::lock_guard lock(mutex_);
    before = latest_;
  }
  auto counted = store.count_again(stream, for_store(), from, before, patience);
  if (!counted) return counted;
  const std::lock_guard lock(mutex_);
  latest_ = counted.value();
  return counted;
}

}  // namespace pipit::js

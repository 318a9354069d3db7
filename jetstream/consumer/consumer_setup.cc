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
  if (patterns.empty() || std::find(patterns.begin(), patterns.end(), ">") != patterns.end())
    return;
  if (patterns.size() == 1) {
    only_ = patterns.front();
    return;
  }
  several_ = std::make_unique<Several>();
  several_->prefix = proto::literal_prefix(patterns.front());
  for (const std::string_view pattern : patterns) {
    const std::string_view prefix = proto::literal_prefix(pattern);
    const auto [end, other] = std::mismatch(several_->prefix.begin(), several_->prefix.end(),
                                            prefix.begin(), prefix.end());
    several_->prefix =
        several_->prefix.substr(0, static_cast<size_t>(end - several_->prefix.begin()));
    if (!proto::has_wildcard(pattern)) {
      if (several_->literals.insert(pattern).second) several_->subjects.push_back(pattern);
      continue;
    }
    if (!several_->wildcards) several_->wildcards = std::make_unique<PatternSet>();
    several_->wildcards->add(pattern);
  }
  std::sort(several_->subjects.begin(), several_->subjects.end());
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
  if (several_ == nullptr) return only_.empty() || proto::matches(only_, subject);
  return several_->literals.contains(subject) ||
         (several_->wildcards && several_->wildcards->takes(subject));
}

store::SubjectFilter ConsumerFilter::for_store() const {
  if (takes_all()) return {};
  if (!only_.empty()) return filter_of(only_);
  store::SubjectFilter filter;
  filter.matches = [this](std::string_view subject) { return takes(subject); };
  filter.prefix = several_->prefix;
  if (!several_->wildcards) filter.subjects = several_->subjects;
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

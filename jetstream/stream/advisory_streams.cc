#include "jetstream/stream/advisory_streams.h"

#include <algorithm>

#include "protocol/subject.h"

namespace pipit::js {

void AdvisoryStreams::put(const SetupRef& stream) {
  const auto takes_advisories = [](const std::string& subject) {
    return proto::collide(subject, "$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.*.*");
  };
  if (std::ranges::none_of(stream->config.subjects, takes_advisories))
    return remove(stream->name());
  const std::lock_guard lock(mutex_);
  streams_[stream->name()] = stream;
  is_empty_ = false;
}

void AdvisoryStreams::remove(const std::string& name) {
  const std::lock_guard lock(mutex_);
  streams_.erase(name);
  is_empty_ = streams_.empty();
}

SetupRef AdvisoryStreams::find(const ConsumerPlace& place) const {
  if (is_empty_) return nullptr;
  const std::string subject = subject_of(place, ConsumerEvent::Kind::exceeded);
  const std::lock_guard lock(mutex_);
  for (const auto& [name, stream] : streams_)
    for (const std::string& pattern : stream->config.subjects)
      if (proto::matches(pattern, subject)) return stream;
  return nullptr;
}

}  // namespace pipit::js

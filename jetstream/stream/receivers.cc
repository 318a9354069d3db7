#include "jetstream/stream/receivers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "jetstream/config/job_keys.h"
#include "protocol/quote.h"

namespace pipit::js {

std::string Receivers::find_conflict(const StreamConfig& config) const {
  const std::lock_guard lock(mutex_);
  return conflict_of(config);
}

std::string Receivers::conflict_of(const StreamConfig& config) const {
  std::set<std::string_view> seen;
  for (const std::string& entry : letter_origins_of(config)) {
    const auto about = [&entry](const std::string& fault) {
      return "metadata " + std::string(kDeadLettersKey) + ": " + proto::quoted(entry) + fault;
    };
    if (const auto other = by_entry_.find(entry);
        other != by_entry_.end() && other->second->name() != config.name)
      return about(" already has the dead-letter stream " + proto::quoted(other->second->name()));
    std::vector<std::string_view> ahead{std::string_view(entry).substr(0, entry.find('.'))};
    while (!ahead.empty()) {
      const std::string_view name = ahead.back();
      ahead.pop_back();
      if (name == config.name) return about(" would form a cycle");
      const auto origins = origins_.find(name);
      if (origins != origins_.end() && seen.insert(origins->first).second)
        ahead.insert(ahead.end(), origins->second.begin(), origins->second.end());
    }
  }
  return {};
}

Receivers::Origins Receivers::put(const SetupRef& stream) {
  const std::lock_guard lock(mutex_);
  Origins changed = erase(stream->name());
  if (!conflict_of(stream->config).empty()) return changed;
  for (const std::string& entry : letter_origins_of(stream->config)) {
    const std::string origin = entry.substr(0, entry.find('.'));
    by_entry_[entry] = stream;
    origins_[stream->name()].insert(origin);
    changed.insert(origin);
  }
  return changed;
}

Receivers::Origins Receivers::remove(std::string_view name) {
  const std::lock_guard lock(mutex_);
  return erase(name);
}

Receivers::Origins Receivers::erase(std::string_view name) {
  const auto found = origins_.find(name);
  if (found == origins_.end()) return {};
  std::erase_if(by_entry_, [name](const auto& each) { return each.second->name() == name; });
  return std::move(origins_.extract(found).mapped());
}

DeadLetterStreams Receivers::find(const StreamSetup& stream, const ConsumerSetup& consumer) const {
  if (consumer.rules().ack_policy != AckPolicy::explicitly) return {};
  const std::lock_guard lock(mutex_);
  if (by_entry_.empty() || is_servers_own(stream.config)) return {};
  const auto receiver_of = [this](const std::string& entry) {
    const auto found = by_entry_.find(entry);
    return found == by_entry_.end() ? nullptr : found->second;
  };
  const SetupRef of_all = consumer.is_durable() ? receiver_of(stream.name()) : nullptr;
  const SetupRef own = receiver_of(stream.name() + '.' + consumer.name());
  return own ? DeadLetterStreams{own, of_all} : DeadLetterStreams{of_all};
}

std::vector<SetupRef> Receivers::of(const std::string& origin) const {
  const std::lock_guard lock(mutex_);
  std::vector<SetupRef> found;
  for (auto at = by_entry_.lower_bound(origin);
       at != by_entry_.end() && at->first.starts_with(origin); ++at)
    if (at->first.substr(0, at->first.find('.')) == origin &&
        std::ranges::find(found, at->second) == found.end())
      found.push_back(at->second);
  return found;
}

}  // namespace pipit::js

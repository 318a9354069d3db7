#include "jetstream/api/pending_changes.h"

#include <utility>

namespace pipit::js {
namespace {

std::string key_of_consumer(const RequestState& state) {
  return ' ' + state.stream + ' ' + state.consumer;
}

// Without a stream, the key is a prefix of the keys for all streams.
std::string key_of_connection(const RequestState& state, ChangeKinds kind) {
  return std::to_string(kind) + std::to_string(state.request.from) + ' ' + state.stream;
}

}  // namespace

void PendingChanges::set(RequestState& state, ChangeKinds kinds) {
  const ChangeKinds toggled = std::exchange(state.changes, kinds) ^ kinds;
  for (ChangeKinds kind = 1; kind <= toggled; kind *= 2) {
    if ((toggled & kind) == 0) continue;
    const auto toggle = [&](std::string key) {
      if ((kinds & kind) != 0)
        keys_.insert(std::move(key));
      else
        keys_.erase(keys_.find(key));
    };
    toggle(key_of_connection(state, kind));
    if (kind == kChangesConsumer) toggle(key_of_consumer(state));
  }
}

bool PendingChanges::blocks(const RequestState& state) const {
  if (keys_.empty()) return false;
  if (!state.consumer.empty() && keys_.contains(key_of_consumer(state))) return true;
  for (ChangeKinds kind = 1; kind <= state.follows; kind *= 2) {
    if ((state.follows & kind) == 0) continue;
    const std::string key = key_of_connection(state, kind);
    const auto found = keys_.lower_bound(key);
    if (found != keys_.end() && (state.stream.empty() ? found->starts_with(key) : *found == key))
      return true;
  }
  return false;
}

}  // namespace pipit::js

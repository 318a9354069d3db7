// PendingChanges: the API requests that have written to the store, and have not finished. It decides which other requests must wait
// for them:
// - Every request waits for a change of the consumer that it names, because even "not found" would depend on that change.
// - A request waits for its own connection's changes if it has to see their results; see RequestState::follows.
//
// Only the API worker uses it.
#pragma once
#include <set>
#include <string>

#include "jetstream/api/api_call.h"

namespace pipit::js {

class PendingChanges {
 public:
  // Replaces the request's registered changes; 0 removes them. Its names must not change while it has any.
  void set(RequestState& state, ChangeKinds kinds);
  bool blocks(const RequestState& state) const;

 private:
  std::multiset<std::string> keys_;
};

}  // namespace pipit::js

// StoredStreams: finds an account's streams in the file store. Startup needs them for every
// account, so the first call groups all streams by account, and later calls use that result. Any
// thread.
#pragma once
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/config/internal_streams.h"
#include "jetstream/store/store.h"

namespace pipit::js {

class StoredStreams {
 public:
  using List =
      std::vector<std::pair<store::StreamId, std::string>>;  // with their names in the store

  // Both arguments must outlive this object.
  StoredStreams(store::Store& store, InternalStreams& internal)
      : store_(store), internal_(internal) {}

  // Excludes internal streams, and includes streams whose name has no account. Call it before the
  // account creates a stream.
  List of(const std::string& account);

 private:
  store::Store& store_;
  InternalStreams& internal_;
  std::mutex mutex_;
  std::map<std::string, List> by_account_;
  std::set<std::string>
      asked_;  // accounts whose streams may have changed since by_account_ was made
};

}  // namespace pipit::js

// InternalStreams: the streams of a store that hold what JetStream itself has to remember, and that no
// request of the API shows: when the schedules of a stream are due, the state of its consumers.
//
// An internal stream says what it is in the configuration that the store keeps with it
// (StreamSettings::config); its name says nothing, as clients may call their streams what they like.
// It belongs to one stream of the same store, by that one's id, and is deleted with it. To find or
// make the one for consumers: setup.internal->open(setup.id, "consumers", settings, id).
// Any thread.
#pragma once
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/store/store.h"

namespace pipit::js {

class InternalStreams {
 public:
  // As an owner: the internal stream belongs to the whole store.
  static constexpr store::StreamId kWholeStore = 0;

  // `store` outlives this.
  explicit InternalStreams(store::Store& store) : store_(store) {}

  // The internal stream of `owner` that holds `kind`, a word; 0: there is none.
  store::StreamId find(store::StreamId owner, std::string_view kind);
  // The same, but makes it with `settings` if there is none; their `config` is filled in here. `id`
  // may be used at once. The ticket is that of its creation: 0 if it was there.
  Result<store::Ticket> open(store::StreamId owner, std::string_view kind,
                             store::StreamSettings settings, store::StreamId& id);
  // True for an internal stream, and for one that has been deleted.
  bool contains(store::StreamId id);
  // The owner and the kind of an internal stream; the kind is empty if there is no such stream.
  std::pair<store::StreamId, std::string> owner_of(store::StreamId id);
  // Deletes those of `owner`, which has been deleted.
  void drop(store::StreamId owner);
  // At the start: deletes those whose owner is gone, as a crash between the two deletions leaves
  // them.
  void drop_orphans();

  // Returns why the stored consumers of `owner` must not be read yet (consumer/rewind.h); the caller asks again later. It may
  // wait for the disk. Set before any stream opens, and usually null.
  std::function<std::optional<Error>(store::StreamId owner)> hold_consumers;

 private:
  using Key = std::pair<store::StreamId, std::string>;  // owner, kind
  void load();
  store::StreamId find_loaded(const Key& key);

  store::Store& store_;
  std::mutex mutex_;  // of what follows
  bool loaded_ = false;
  std::map<Key, store::StreamId> known_;
  std::vector<store::StreamId> orphans_;  // found by load()
  std::set<store::StreamId> ids_;         // of those that declare nothing
};

}  // namespace pipit::js

// EarlierCopies: the newest copy that a stream had of each of its new sources before any of them began. The sources share one
// backward search, which stops at the copy that find() asks for. So each message is read once for all sources.
//
// For the thread of Followers. At the first find(), all that the sources' predecessors have copied must be committed
// (Follower::can_begin()).
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/follow/origin.h"
#include "jetstream/follow/source_notes.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/store/store.h"

namespace pipit::js {

// The newest message of the stream below `seq`. It passes over damaged ones.
store::Lookup<store::StoredMessage> message_before(const StreamSetup& stream, uint64_t seq);
// The position that `message` proves, if it is a copy that the source with this source_key() has made.
std::optional<SourceNotes::Note> position_of(const store::StoredMessage& message,
                                             std::string_view key);
// Calls `visit` with each key and value of a map by source_key() whose source may have made `message`. A header and a key both
// begin with the origin's name and a space.
template <class Map, class Visit>
void visit_sources_of(const store::StoredMessage& message, Map& by_key, const Visit& visit) {
  const std::string_view header = source_header_of(message);
  const std::string_view name = header.substr(0, header.find(' ') + 1);
  if (name.empty()) return;
  for (auto at = by_key.lower_bound(name); at != by_key.end() && at->first.starts_with(name); ++at)
    visit(at->first, at->second);
}

class EarlierCopies {
 public:
  // [any thread, before the first find()] `key`: source_key().
  void add_source(const std::string& key);
  // The position_of() the source's newest copy, if its sequence is above `after`. A source asks before it copies anything.
  Result<std::optional<SourceNotes::Note>> find(const StreamSetup& stream, std::string_view key,
                                                uint64_t after);

 private:
  void examine(const store::StoredMessage& message);

  // By key, so that those with one origin are neighbours. Nothing: no copy was found yet.
  std::map<std::string, std::optional<SourceNotes::Note>, std::less<>> newest_;
  // The search has read the messages from this sequence to where the stream ended at the first find(). Nothing: it has not begun.
  std::optional<uint64_t> searched_from_;
};

}  // namespace pipit::js

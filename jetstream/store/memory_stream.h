// MemoryStream: one stream of a MemoryStore. Messages of a subject are chained, so that its newest
// and oldest are found at once. Not thread-safe: the stream's lock guards it.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "jetstream/store/byte_count.h"
#include "jetstream/store/fair_mutex.h"
#include "jetstream/store/recent_removals.h"
#include "jetstream/store/record.h"
#include "jetstream/store/store.h"

namespace pipit::js::store {

class MemoryStream {
 public:
  struct Subject {
    uint64_t first = 0, last = 0;  // sequences of its messages
    uint64_t count = 0;
  };
  using Subjects = std::map<std::string, Subject, std::less<>>;
  struct Message {
    Subjects::value_type* subject = nullptr;
    uint64_t prev = 0, next = 0;  // of the same subject; 0: none
    int64_t ts_ns = 0, expires_ns = 0;
    MessageId id;
    std::string bytes;  // headers, then payload
    uint32_t headers_size = 0;
  };
  using Messages = std::map<uint64_t, Message>;

  explicit MemoryStream(CountedBytes& counted) : counted_as(counted) {}

  CountedBytes& counted_as;
  std::string name;
  StreamSettings settings;
  uint64_t last_seq = 0, bytes = 0;
  int64_t last_ts_ns = 0;
  Messages messages;
  Subjects subjects;
  // While there are snapshots: what was removed since the first of them, with the number of its
  // removal.
  struct Removed {
    StoredMessage message;
    uint64_t number = 0;
  };
  std::map<uint64_t, Removed> removed;
  uint64_t removals = 0;
  uint32_t snapshots = 0;
  RecentRemovals removed_lately;  // for changes_since()

  uint64_t counted(const Message& message) const {
    return counted_as(message.subject->first.size(), message.headers_size,
                      message.bytes.size() - message.headers_size);
  }
  // The words of a limit that refuses them; nothing has changed then.
  Result<void> admit(std::span<const NewMessage> group) const;
  void append(const NewMessage& message, int64_t now_ns);
  void enforce_limits();  // after an update
  void enforce_bytes();   // after appends
  // Returns what follows it. `erase`: snapshots do not have it either.
  Messages::iterator remove(Messages::iterator message, bool erase = false);
  uint64_t remove(SequenceRange range, bool erase = false);

  const Subject* find(std::string_view subject) const;
  // Long questions are asked piece by piece, so that others have the stream in between.
  //
  // A search along the messages of a range, and what it has found.
  struct Listing {
    uint64_t from = 0, through = 0;  // what is still to be looked at
    size_t most = 0;                 // so many are wanted
    std::vector<uint64_t> found = {};
    bool knows_subjects = false;  // they are too many to look through them instead
  };
  // False: that was all.
  bool list_more(const SubjectFilter& filter, Listing& listing) const;
  // Some subjects that the filter takes, from `from` on. The one to go on with; nothing: that was all.
  std::optional<std::string> visit_some(
      const SubjectFilter& filter, std::string_view from,
      const std::function<void(std::string_view, const Subject&)>& visit) const;
  // The newest message in a range that the filter takes; 0: there is none. Looks at `most` messages;
  // nothing: it would take more to find out.
  std::optional<uint64_t> look_back(const SubjectFilter& filter, SequenceRange range,
                                    size_t most) const;
  // Results of look_back() by the name of the filter: the newest message up to `through`.
  struct LastMatch {
    uint64_t newest = 0, through = 0;
  };
  std::map<std::string, LastMatch, std::less<>> last_matches;
  void remember(const SubjectFilter& filter, const LastMatch& match);

  // The messages that were stored or deleted since `before` was counted, and those before `from`. nullopt: they are
  // too many, or the stream does not remember them all, so the caller has to count again.
  std::optional<CountChanges> changes_since(const Counted& before, uint64_t from) const;

  uint64_t find_id(MessageId id, int64_t since_ns) const;
  uint64_t first_since(int64_t ts_ns) const;
  std::vector<Due> due(int64_t now_ns, size_t limit);
  int64_t next_due();
  std::vector<SequenceRange> deleted(size_t limit) const;
  StoredMessage stored(Messages::const_iterator message) const;

 private:
  struct IdHash {
    size_t operator()(const MessageId& id) const { return static_cast<size_t>(id.low); }
  };
  struct Remembered {
    uint64_t seq = 0;
    int64_t ts_ns = 0;
  };
  Messages::const_iterator first_aging();
  Messages::const_iterator next_of(const Subjects::value_type& subject, uint64_t seq) const;
  // Lists the messages of the subjects that the filter names. False: they are too many, and `listing` is unchanged.
  bool list_named(const SubjectFilter& filter, Listing& listing) const;
  // The next message that the filter takes, found by the subjects; 0: none. Nothing: they are many.
  std::optional<uint64_t> next_by_subject(const SubjectFilter& filter, uint64_t seq) const;
  void forget_ids();

  std::unordered_map<MessageId, Remembered, IdHash> ids_;  // the newest of each
  std::deque<std::pair<MessageId, Remembered>> outlived_;  // ids of what was removed
  std::set<std::pair<int64_t, uint64_t>> expiring_;        // time, sequence
  uint64_t age_from_ = 0;  // max_age can remove nothing in front of it
};

struct GuardedStream {
  explicit GuardedStream(CountedBytes& counted) : stream(counted) {}
  FairMutex mutex;
  MemoryStream stream;
  ByteCount bytes;  // of the stream, between two calls
};

}  // namespace pipit::js::store

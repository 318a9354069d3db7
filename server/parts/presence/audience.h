// Audience: the watchers of one subject, which is a room or has wildcards, and whether their lists are partial.
// Batch: the same messages for some of these watchers.
//
// Both are used under the lock of the RoomTable.
#pragma once
#include <cstdint>
#include <list>
#include <memory>
#include <string_view>

#include "server/parts/presence/roster.h"
#include "server/router/sub_ref.h"

namespace pipit {
class Reactor;
}

namespace pipit::presence {

// What a watcher gets: $PIPIT.PRESENCE or $PIPIT.COUNT.
enum class Form : uint8_t { list, count };

class Audience {
 public:
  struct Watcher {
    router::SubRef ref;
    Form form = Form::list;
    bool has_list = false;  // true once it has the full list, and gets only changes
  };
  using Watchers = std::list<Watcher>;
  static constexpr int64_t kNever = Roster::kNever;

  Watchers::iterator add(const router::SubRef& ref, Form form);
  void remove(Watchers::iterator watcher);
  // The watcher, or all of them, will get the list again.
  void restart(Watchers::iterator watcher);
  void restart_all();
  const Watchers& watchers() const { return watchers_; }
  bool empty() const { return watchers_.empty(); }

  // Marks the list as possibly incomplete. New watchers wait until set_complete(), or get a partial
  // list at `partial_ns`. The earliest deadline of several calls applies. An audience without
  // watchers is always complete.
  void set_incomplete(int64_t partial_ns);
  void set_complete() { partial_ns_ = kNever; }
  // Returns true if is_partial() has changed.
  bool update_partial(int64_t now_ns);
  bool is_partial() const { return is_partial_; }

  // When the watchers without a list are to get it.
  int64_t next_list_ns() const;
  // Records that all watchers have the list. New watchers wait until `next_ns`.
  void on_list_sent(int64_t next_ns);
  // When the next list or the next call of update_partial() is due.
  int64_t next_due_ns() const;

 private:
  Watchers watchers_;  // those without the list are at the end
  int64_t next_list_ns_ = 0;
  int64_t partial_ns_ = kNever;
  bool is_partial_ = false;
};

class Batch {
 public:
  // The JSON member that marks each message of a partial list.
  static constexpr std::string_view kPartial = R"(,"partial":true)";

  // For the watchers with this `form` and `has_list`. `caller` is the reactor of this thread.
  // `has_wildcard`: each of them gets only the rooms that it may read.
  Batch(Reactor& caller, const Audience& audience, Form form, bool has_list, bool has_wildcard);

  bool has_watchers() const { return reactors_ != 0; }
  // Each text is a JSON object. Requires: has_watchers().
  void add(std::string_view room, const Roster::Texts& texts);
  // Hands the messages to the reactors of the watchers.
  void post();

 private:
  struct Content;

  Reactor& caller_;
  std::shared_ptr<Content> content_;  // null without watchers
  uint64_t reactors_ = 0;             // a bit mask of the watchers' reactors
  const Form form_;
  const bool is_partial_;
};

}  // namespace pipit::presence

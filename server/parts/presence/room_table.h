// RoomTable: the rooms of all accounts, each with its Roster and its Audience. A subject with wildcards has only an Audience,
// which gets the texts of all rooms that it matches.
//
// A room reports a change at once, and then gathers further changes for kGatherNs. It sends its list to new watchers by the
// same rule. Each text is built once, and posted to the reactors of the watchers in the order in which it was built.
//
// All reactors share it. Each call takes a mutex, and calls no endpoint. The table has no thread: after each change the
// calling reactor sets a timer to next_due_ns(), and then calls report().
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "server/accounts/account.h"
#include "server/buffers/memory/ledger.h"
#include "server/parts/presence/audience.h"
#include "server/parts/presence/roster.h"
#include "server/router/sub_ref.h"
#include "transport/timer_heap.h"

namespace pipit::presence {

class RoomTable {
  struct Room;

 public:
  static constexpr int64_t kGatherNs = 500 * kNsPerMs;
  // The maximum number of users in their grace period. Further users leave immediately.
  static constexpr size_t kMaxInGrace = 65536;
  // How long watchers wait for the users of other front-end servers before they get a partial list.
  static constexpr int64_t kPatienceNs = kNsPerSecond;

  // One subscription in a room, or a user of another front-end server. It is valid until leave() or unwatch().
  struct Seat {
    Room* room;
    Roster::User user;                     // after join()
    Audience::Watchers::iterator watcher;  // after watch()

    // These and `watcher->ref` never change, so they need no lock.
    const Account& account() const { return *room->scope.account; }
    std::string_view subject() const { return room->subject; }
  };

  explicit RoomTable(MemoryLedger& ledger) : charge_(ledger, MemoryKind::subscriptions) {}
  ~RoomTable();
  RoomTable(const RoomTable&) = delete;

  Seat join(const Account& account, std::string_view subject, const Person& person, Place place);
  // `leaves_ns` is the end of the user's grace period, if the user has no other seat in the room.
  void leave(const Seat& seat, Place place, int64_t leaves_ns);
  Seat watch(const Account& account, std::string_view subject, const router::SubRef& ref, Form form,
             int64_t now_ns);
  // The watcher gets its lists again.
  void restart(const Seat& seat);
  void unwatch(const Seat& seat);

  // The account was removed: forgets its rooms without subscriptions, with the users whose grace still lasts.
  void drop(const Account& account);

  // net::TimerHeap::kNever: nothing is left to report.
  int64_t next_due_ns() const;
  // Sends a bounded part of what is due. `caller` is the reactor of this thread.
  void report(Reactor& caller);

  // ---- For an account whose rooms are on several front-end servers.
  // Each state of a room's local users has a version number: 0 without users, and otherwise higher
  // than all earlier ones.
  struct LocalChange {
    std::string room;
    uint64_t after = 0, number = 0;  // the version numbers before and after the change
    std::string text;
  };
  struct LocalList {
    std::string room;
    uint64_t number = 0;
    Roster::Texts texts;
  };
  struct News {
    std::vector<LocalChange> changes;
    std::set<std::string> subjects;  // that have got their first watcher, or lost their last
  };

  // Starts collecting News. `wake` is called for the first item, on any thread and with the table
  // locked. Subjects that already have watchers are added to the News, and marked incomplete.
  void share(const Account& account, std::function<void()> wake, int64_t now_ns);
  void unshare(const Account& account);
  // These require share(). The limit is for the texts of local users: see Roster::report().
  void set_max_local_bytes(const Account& account, size_t max_bytes);
  News pop_news(const Account& account);
  bool has_watchers(const Account& account, std::string_view subject);
  // See Audience. A subject becomes incomplete by itself with its first watcher.
  void set_complete(const Account& account, std::string_view subject);
  void set_incomplete(const Account& account, std::string_view subject, int64_t partial_ns);
  // The first room after `previous` that `pattern` matches, and that has local users.
  std::optional<LocalList> next_local_list(const Account& account, std::string_view pattern,
                                           const std::string& previous, bool with_texts);

 private:
  struct Scope;
  struct Room final : net::Timer {
    Room(RoomTable& owner, Scope& in) : table(owner), scope(in) {}
    void on_timer(int64_t /*now_ns*/) override { table.report(*this); }

    RoomTable& table;
    Scope& scope;
    std::string_view subject;  // points to the room's key in the map
    bool has_wildcard = false;
    Roster roster;
    Audience audience;
    int64_t next_changes_ns = 0;  // the earliest time to send further changes
    uint64_t number = 0;          // see LocalChange
    size_t seats = 0;
    size_t counted_users = 0, counted_bytes = 0;  // in users_ and charge_
  };
  using Rooms = std::map<std::string, Room, std::less<>>;
  // The rooms of one account.
  struct Scope {
    const Account* account = nullptr;
    Rooms rooms, patterns;
    std::function<void()> wake;  // null unless share() is in effect
    size_t max_local_bytes = 0;
    News news;

    Rooms& map_of(std::string_view subject);
    Room* find(std::string_view subject);
    News& edit_news();
  };

  Scope& scope_of(const Account& account);
  Room& open_seat(const Account& account, std::string_view subject);
  // After each change: counts the room, sets its timer, and removes it if it is empty.
  void settle(Room& room);
  void report(Room& room);
  // `must_send`: the room's own watchers get a message even if nothing has changed.
  void send_changes(Room& room, int64_t now_ns, bool must_send);
  void send_lists(Room& room, int64_t now_ns);
  void number_changes(Room& room, Roster::Texts texts);
  size_t max_bytes_of(const Scope& scope) const;

  mutable std::mutex mutex_;          // protects the members below
  std::map<uint32_t, Scope> scopes_;  // by Account::index
  net::TimerHeap due_;
  MemoryCharge charge_;
  size_t users_ = 0, user_seats_ = 0;  // of all rooms
  uint64_t last_number_ = 0;
  Reactor* caller_ = nullptr;  // during report()
  size_t reported_ = 0;        // rooms, by that call
};

}  // namespace pipit::presence

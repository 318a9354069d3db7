// RoomTable: the rooms of all accounts, each with its Roster and its watchers, which are the subscriptions to its presence.
//
// A room reports a change at once, and then gathers further changes for kGatherNs. It sends its list to new watchers by the
// same rule. Each text is built once, and posted to the reactors of the watchers in the order in which it was built.
//
// All reactors share it. Each call takes a mutex, and calls no endpoint. The table has no thread: after each change the
// calling reactor sets a timer to next_due_ns(), and then calls report().
#pragma once
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "pipit/options.h"
#include "server/accounts/account.h"
#include "server/buffers/memory/ledger.h"
#include "server/router/sub_ref.h"
#include "server/web/presence/roster.h"
#include "transport/timer_heap.h"

namespace pipit {
class Reactor;
}

namespace pipit::presence {

class RoomTable {
  struct Watcher {
    router::SubRef ref;
    bool has_list = false;
  };
  struct Room;

 public:
  static constexpr int64_t kGatherNs = 500 * kNsPerMs;
  // While so many users are in their grace, others leave without one.
  static constexpr size_t kMaxInGrace = 65536;

  // One subscription in a room. It is valid until leave() or unwatch().
  struct Seat {
    Room* room;
    Roster::User user;                     // after join()
    std::list<Watcher>::iterator watcher;  // after watch()

    // These and `watcher->ref` never change, so they need no lock.
    const Account& account() const { return room->account; }
    std::string_view subject() const { return room->key->second; }
  };

  explicit RoomTable(MemoryLedger& ledger) : charge_(ledger, MemoryKind::subscriptions) {}
  ~RoomTable();
  RoomTable(const RoomTable&) = delete;

  Seat join(const Account& account, std::string_view subject, std::string_view identity,
            std::string_view name);
  // `leaves_ns`: the end of the user's grace, if it has no other seat in the room.
  void leave(const Seat& seat, int64_t leaves_ns);
  Seat watch(const Account& account, std::string_view subject, const router::SubRef& ref);
  void unwatch(const Seat& seat);

  // net::TimerHeap::kNever: nothing is left to report.
  int64_t next_due_ns() const;
  // Sends what is due. `caller` is the reactor of this thread.
  void report(Reactor& caller);

 private:
  using Key = std::pair<uint32_t, std::string>;  // Account::index, and the subject

  struct Room final : net::Timer {
    Room(RoomTable& owner, const Account& of) : table(owner), account(of) {}
    void on_timer(int64_t now_ns) override { table.report(*this, now_ns); }

    RoomTable& table;
    const Account& account;
    const Key* key = nullptr;
    Roster roster;
    std::list<Watcher> watchers;                    // those without the list are at the end
    int64_t next_changes_ns = 0, next_list_ns = 0;  // they are not sent earlier
    size_t seats = 0;
    size_t counted_users = 0, counted_bytes = 0;  // in users_ and charge_
  };

  Room& open_seat(const Account& account, std::string_view subject);
  // After each change: counts the room, sets its timer, and removes it if it is empty.
  void settle(Room& room);
  void report(Room& room, int64_t now_ns);
  // To the watchers whose `has_list` has this value.
  void send(const Room& room, const Roster::Texts& texts, bool has_list);

  mutable std::mutex mutex_;  // of what follows
  std::map<Key, Room> rooms_;
  net::TimerHeap due_;
  MemoryCharge charge_;
  size_t users_ = 0, user_seats_ = 0;  // of all rooms
  Reactor* caller_ = nullptr;          // during report()
};

}  // namespace pipit::presence

// RemoteRooms: the copy of one other front's local users, for the rooms that have watchers here. It keeps their seats in the
// RoomTable, and counts their memory.
//
// Used on the thread of its front. Call schedule_reports() after each change.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/accounts/account.h"
#include "server/buffers/memory/ledger.h"
#include "server/parts/fronts/presence/presence_note.h"
#include "server/parts/presence/room_table.h"

namespace pipit::presence {

class RemoteRooms {
 public:
  // The limit for all instances that share a charge. It also applies without a memory_limit.
  static constexpr size_t kMaxBytes = size_t{1} << 30;
  using Choice = std::function<bool(std::string_view room, int64_t heard_ns)>;

  // The arguments must outlive this object. `charge` must have a memory owner.
  RemoteRooms(RoomTable& table, const Account& account, MemoryCharge& charge)
      : table_(table), account_(account), charge_(charge) {}
  // Removes the users without a grace period.
  ~RemoteRooms() { drop_all(0); }
  RemoteRooms(const RemoteRooms&) = delete;

  // These two return false if the room is not exact now: a note is missing or malformed, or users did not fit into it
  // or into memory.
  bool apply_change(const PresenceNote& note, int64_t now_ns);
  bool apply_list(const PresenceNote& note, int64_t now_ns);

  // Forgets the rooms that `pattern` matches and `choice` accepts.
  void drop(std::string_view pattern, const Choice& choice);
  // The users leave at `leaves_ns`.
  void drop_all(int64_t leaves_ns);
  // The rooms whose number was last confirmed before that time.
  std::vector<std::string> unconfirmed_since(int64_t time_ns) const;

 private:
  struct User {
    RoomTable::Seat seat;
    uint64_t ask = 0;  // whose answer has listed it last
    size_t bytes = 0;
  };
  using Users = std::map<std::string, User>;  // by Person::id
  struct Room {
    Users users;
    uint64_t number = 0;
    int64_t heard_ns = 0;
  };
  using Rooms = std::map<std::string, Room, std::less<>>;

  bool apply_text(const PresenceNote& note, Room& room);
  // Returns null if the room is new and there is no memory for it.
  Room* open(std::string_view subject);
  bool reserve(size_t bytes);
  Users::iterator remove(Room& room, Users::iterator user, int64_t leaves_ns);
  void remove(Rooms::iterator room, int64_t leaves_ns);

  RoomTable& table_;
  const Account& account_;
  MemoryCharge& charge_;
  Rooms rooms_;
};

}  // namespace pipit::presence

#include "server/web/presence/room_table.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <vector>

#include "protocol/to_size.h"
#include "server/accounts/lower_limit.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/buffers/held_message.h"
#include "server/buffers/outgoing.h"

namespace pipit::presence {
namespace {

// Estimates with what the allocator adds. A seat is kept by its reactor, and may be a watcher.
constexpr size_t kRoomNodeBytes = 96, kSeatBytes = 80;

// The same messages for watchers on any reactor.
struct PresenceBatch {
  std::vector<HeldMessage> messages;
  std::vector<router::SubRef> watchers;

  void deliver_on(Reactor& reactor) const {
    for (const router::SubRef& ref : watchers) {
      Endpoint* const client =
          ref.reactor == reactor.index() ? reactor.at(ref.connection) : nullptr;
      if (client == nullptr) continue;
      reactor.memory().check();
      // Later changes would be wrong without a message that was dropped.
      for (const HeldMessage& held : messages)
        if (client->deliver(ref, held.message, held.slab, 0) == Delivered::no)
          client->served().end(ref, "the client reads too slowly");
    }
  }
};

}  // namespace

RoomTable::~RoomTable() {
  for (auto& [key, room] : rooms_) due_.cancel(room);
}

RoomTable::Room& RoomTable::open_seat(const Account& account, std::string_view subject) {
  auto& [key, room] = *rooms_.try_emplace(Key(account.index, subject), *this, account).first;
  if (room.key == nullptr) room.key = &key;  // Seat::subject() reads it without the lock
  ++room.seats;
  return room;
}

RoomTable::Seat RoomTable::join(const Account& account, std::string_view subject,
                                std::string_view identity, std::string_view name) {
  const std::lock_guard lock(mutex_);
  Room& room = open_seat(account, subject);
  const auto user = room.roster.add(identity, name);
  ++user_seats_;
  settle(room);
  return {&room, user, {}};
}

void RoomTable::leave(const Seat& seat, int64_t leaves_ns) {
  const std::lock_guard lock(mutex_);
  --seat.room->seats;
  --user_seats_;
  seat.room->roster.remove(seat.user, users_ > user_seats_ + kMaxInGrace ? 0 : leaves_ns);
  settle(*seat.room);
}

RoomTable::Seat RoomTable::watch(const Account& account, std::string_view subject,
                                 const router::SubRef& ref) {
  const std::lock_guard lock(mutex_);
  Room& room = open_seat(account, subject);
  room.watchers.push_back({ref});
  settle(room);
  return {&room, {}, std::prev(room.watchers.end())};
}

void RoomTable::unwatch(const Seat& seat) {
  const std::lock_guard lock(mutex_);
  --seat.room->seats;
  seat.room->watchers.erase(seat.watcher);
  settle(*seat.room);
}

void RoomTable::settle(Room& room) {
  const size_t users = room.roster.size();
  const bool is_empty = users == 0 && room.seats == 0;
  const size_t bytes = is_empty ? 0
                                : kRoomNodeBytes + sizeof room + room.key->second.size() +
                                      room.seats * kSeatBytes + room.roster.bytes();
  users_ = users_ + users - std::exchange(room.counted_users, users);
  charge_.set(to_size(charge_.bytes()) + bytes - std::exchange(room.counted_bytes, bytes));

  int64_t due_ns = std::max(room.roster.next_change_ns(), room.next_changes_ns);
  if (!room.watchers.empty() && !room.watchers.back().has_list)
    due_ns = std::min(due_ns, room.next_list_ns);
  if (due_ns == Roster::kNever)
    due_.cancel(room);
  else
    due_.arm(room, due_ns);
  if (is_empty) rooms_.erase(rooms_.find(*room.key));
}

int64_t RoomTable::next_due_ns() const {
  const std::lock_guard lock(mutex_);
  return due_.next_deadline_ns();
}

void RoomTable::report(Reactor& caller) {
  const std::lock_guard lock(mutex_);
  caller_ = &caller;
  due_.run(caller.now_ns());
}

// A list shows all who were subscribed before it was asked for, so the changes precede it even if they are not due yet.
void RoomTable::report(Room& room, int64_t now_ns) {
  const size_t max_bytes =
      to_size(lower_limit(caller_->settings().options.max_payload,
                          caller_->broker().limits_of(room.account).max_payload));
  if (room.roster.next_change_ns() <= now_ns) {
    send(room, room.roster.report(now_ns, max_bytes), true);
    room.next_changes_ns = now_ns + kGatherNs;
  }
  if (!room.watchers.empty() && !room.watchers.back().has_list && room.next_list_ns <= now_ns) {
    send(room, room.roster.list(max_bytes), false);
    for (Watcher& watcher : room.watchers) watcher.has_list = true;
    room.next_list_ns = now_ns + kGatherNs;
  }
  settle(room);
}

void RoomTable::send(const Room& room, const Roster::Texts& texts, bool has_list) {
  if (texts.empty()) return;
  const auto batch = std::make_shared<PresenceBatch>();
  uint64_t reactors = 0;  // a bit for each
  for (const Watcher& watcher : room.watchers) {
    if (watcher.has_list != has_list) continue;
    batch->watchers.push_back(watcher.ref);
    reactors |= uint64_t{1} << watcher.ref.reactor;
  }
  if (reactors == 0) return;
  const std::string subject = "$PIPIT.PRESENCE." + room.key->second;
  ComposeArea& area = caller_->compose_area();
  for (const std::string& text : texts) {
    const Composed composed = compose({.subject = subject, .bytes = text}, area, true);
    batch->messages.push_back(
        {composed.message, (composed.own ? composed.own : area.slab()).share()});
  }
  // Also to the caller, whose mailbox may still have an earlier batch from another reactor.
  for (Reactor* const reactor : caller_->broker().reactors)
    if (((reactors >> reactor->index()) & 1) != 0)
      reactor->mailbox().post([reactor, batch] { batch->deliver_on(*reactor); });
}

}  // namespace pipit::presence

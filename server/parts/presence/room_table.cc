#include "server/parts/presence/room_table.h"

#include <algorithm>
#include <utility>

#include "protocol/sorted_subjects.h"
#include "protocol/subject.h"
#include "protocol/to_size.h"
#include "server/accounts/lower_limit.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"

namespace pipit::presence {
namespace {

// Estimates that include allocator overhead. A seat is stored by its reactor, and may be a watcher.
constexpr size_t kRoomNodeBytes = 96, kSeatBytes = 80;
// The work of one turn.
constexpr size_t kRoomsAtOnce = 512;

Roster::Texts count_of(const Roster& roster) {
  return {R"({"count":)" + std::to_string(roster.listed_count()) + "}"};
}

}  // namespace

RoomTable::Rooms& RoomTable::Scope::map_of(std::string_view subject) {
  return proto::has_wildcard(subject) ? patterns : rooms;
}

RoomTable::Room* RoomTable::Scope::find(std::string_view subject) {
  Rooms& map = map_of(subject);
  const auto found = map.find(subject);
  return found == map.end() ? nullptr : &found->second;
}

RoomTable::News& RoomTable::Scope::edit_news() {
  if (news.changes.empty() && news.subjects.empty()) wake();
  return news;
}

RoomTable::~RoomTable() {
  for (auto& [index, scope] : scopes_)
    for (Rooms* const map : {&scope.rooms, &scope.patterns})
      for (auto& [subject, room] : *map) due_.cancel(room);
}

RoomTable::Scope& RoomTable::scope_of(const Account& account) {
  Scope& scope = scopes_[account.index];
  if (scope.account == nullptr) scope.account = &account;  // Seat reads it without the lock
  return scope;
}

RoomTable::Room& RoomTable::open_seat(const Account& account, std::string_view subject) {
  Scope& scope = scope_of(account);
  const auto [found, is_new] =
      scope.map_of(subject).try_emplace(std::string(subject), *this, scope);
  Room& room = found->second;
  if (is_new) {
    room.subject = found->first;
    room.has_wildcard = proto::has_wildcard(subject);
  }
  ++room.seats;
  return room;
}

RoomTable::Seat RoomTable::join(const Account& account, std::string_view subject,
                                const Person& person, Place place) {
  const std::lock_guard lock(mutex_);
  Room& room = open_seat(account, subject);
  const auto user = room.roster.add(person, place);
  ++user_seats_;
  settle(room);
  return {&room, user, {}};
}

void RoomTable::leave(const Seat& seat, Place place, int64_t leaves_ns) {
  const std::lock_guard lock(mutex_);
  --seat.room->seats;
  --user_seats_;
  seat.room->roster.remove(seat.user, place, users_ > user_seats_ + kMaxInGrace ? 0 : leaves_ns);
  settle(*seat.room);
}

RoomTable::Seat RoomTable::watch(const Account& account, std::string_view subject,
                                 const router::SubRef& ref, Form form, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  Room& room = open_seat(account, subject);
  const auto watcher = room.audience.add(ref, form);
  if (room.audience.watchers().size() == 1 && room.scope.wake) {
    room.audience.set_incomplete(now_ns + kPatienceNs);
    room.scope.edit_news().subjects.emplace(subject);
  }
  settle(room);
  return {&room, {}, watcher};
}

void RoomTable::restart(const Seat& seat) {
  const std::lock_guard lock(mutex_);
  seat.room->audience.restart(seat.watcher);
  settle(*seat.room);
}

void RoomTable::unwatch(const Seat& seat) {
  const std::lock_guard lock(mutex_);
  Room& room = *seat.room;
  --room.seats;
  room.audience.remove(seat.watcher);
  if (room.audience.empty() && room.scope.wake)
    room.scope.edit_news().subjects.emplace(room.subject);
  settle(room);
}

void RoomTable::settle(Room& room) {
  const size_t users = room.roster.size();
  const bool is_empty = users == 0 && room.seats == 0;
  const size_t bytes = is_empty ? 0
                                : kRoomNodeBytes + sizeof room + room.subject.size() +
                                      room.seats * kSeatBytes + room.roster.bytes();
  users_ = users_ + users - std::exchange(room.counted_users, users);
  charge_.set(to_size(charge_.bytes()) + bytes - std::exchange(room.counted_bytes, bytes));

  const int64_t due_ns = std::min(std::max(room.roster.next_change_ns(), room.next_changes_ns),
                                  room.audience.next_due_ns());
  if (due_ns == Roster::kNever)
    due_.cancel(room);
  else
    due_.arm(room, due_ns);
  if (!is_empty) return;
  Rooms& map = room.scope.map_of(room.subject);
  map.erase(map.find(room.subject));
}

void RoomTable::drop(const Account& account) {
  const std::lock_guard lock(mutex_);
  const auto found = scopes_.find(account.index);
  if (found == scopes_.end()) return;
  Scope& scope = found->second;
  for (auto at = scope.rooms.begin(); at != scope.rooms.end();) {
    Room& room = at->second;
    if (room.seats > 0) {
      ++at;
      continue;
    }
    users_ -= room.counted_users;
    charge_.remove(room.counted_bytes);
    due_.cancel(room);
    at = scope.rooms.erase(at);
  }
  if (scope.rooms.empty() && scope.patterns.empty() && !scope.wake) scopes_.erase(found);
}

int64_t RoomTable::next_due_ns() const {
  const std::lock_guard lock(mutex_);
  return due_.next_deadline_ns();
}

void RoomTable::report(Reactor& caller) {
  const std::lock_guard lock(mutex_);
  caller_ = &caller;
  // Rooms with one deadline have changed in one turn, so their number is limited, too.
  for (reported_ = 0; reported_ < kRoomsAtOnce && due_.next_deadline_ns() <= caller.now_ns();)
    due_.run(due_.next_deadline_ns());
}

// A list must include every earlier subscriber, so pending changes are sent first, even before they
// are due.
void RoomTable::report(Room& room) {
  const int64_t now_ns = caller_->now_ns();
  ++reported_;
  const bool has_partial_changed = room.audience.update_partial(now_ns);
  if (!room.has_wildcard)
    send_changes(room, now_ns, has_partial_changed);
  else if (has_partial_changed)
    room.audience.restart_all();
  if (room.audience.next_list_ns() <= now_ns) send_lists(room, now_ns);
  settle(room);
}

size_t RoomTable::max_bytes_of(const Scope& scope) const {
  const size_t max_payload =
      to_size(lower_limit(caller_->settings().options.max_payload,
                          caller_->broker().limits_of(*scope.account).max_payload));
  return max_payload - std::min(max_payload, scope.wake ? Batch::kPartial.size() : 0);
}

void RoomTable::send_changes(Room& room, int64_t now_ns, bool must_send) {
  const size_t former_count = room.roster.listed_count();
  Roster::Changes changes;
  if (room.roster.next_change_ns() <= now_ns) {
    changes = room.roster.report(now_ns, max_bytes_of(room.scope), room.scope.max_local_bytes);
    room.next_changes_ns = now_ns + kGatherNs;
    number_changes(room, std::move(changes.local));
  }
  const auto send = [&](const Room& to, Form form, const Roster::Texts& texts) {
    Batch batch(*caller_, to.audience, form, true, to.has_wildcard);
    if (batch.has_watchers()) batch.add(room.subject, texts);
    batch.post();
  };
  const bool has_count_changed = room.roster.listed_count() != former_count;
  if (has_count_changed || must_send) send(room, Form::count, count_of(room.roster));
  if (changes.listed.empty()) {
    if (must_send) send(room, Form::list, {R"({"joined":[],"left":[]})"});
    return;
  }
  send(room, Form::list, changes.listed);
  proto::find_colliding(room.scope.patterns, room.subject, [&](const Rooms::value_type& pattern) {
    send(pattern.second, Form::list, changes.listed);
    if (has_count_changed) send(pattern.second, Form::count, count_of(room.roster));
    return false;
  });
}

// A subject with wildcards begins with its own roster, which is empty.
void RoomTable::send_lists(Room& room, int64_t now_ns) {
  std::vector<Room*> matching;
  if (room.has_wildcard)
    proto::find_colliding(room.scope.rooms, room.subject, [&matching](Rooms::value_type& each) {
      matching.push_back(&each.second);
      return false;
    });
  for (Room* const each : matching) send_changes(*each, now_ns, false);
  const size_t max_bytes = max_bytes_of(room.scope);
  for (const Form form : {Form::list, Form::count}) {
    Batch batch(*caller_, room.audience, form, false, room.has_wildcard);
    if (!batch.has_watchers()) continue;
    const auto add = [&](const Room& of) {
      batch.add(of.subject, form == Form::list ? of.roster.list(max_bytes) : count_of(of.roster));
    };
    add(room);
    for (const Room* const each : matching)
      if (each->roster.listed_count() > 0) add(*each);
    batch.post();
  }
  room.audience.on_list_sent(now_ns + kGatherNs);
  for (Room* const each : matching) settle(*each);
}

void RoomTable::number_changes(Room& room, Roster::Texts texts) {
  for (std::string& text : texts) {
    const bool is_emptied = &text == &texts.back() && room.roster.local_count() == 0;
    const uint64_t after = std::exchange(room.number, is_emptied ? 0 : ++last_number_);
    room.scope.edit_news().changes.push_back(
        {std::string(room.subject), after, room.number, std::move(text)});
  }
}

void RoomTable::share(const Account& account, std::function<void()> wake, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  Scope& scope = scope_of(account);
  scope.wake = std::move(wake);
  for (Rooms* const map : {&scope.rooms, &scope.patterns})
    for (auto& [subject, room] : *map) {
      room.number = room.roster.local_count() == 0 ? 0 : ++last_number_;
      if (room.audience.empty()) continue;
      room.audience.set_incomplete(now_ns + kPatienceNs);
      scope.edit_news().subjects.insert(subject);
      settle(room);
    }
}

void RoomTable::unshare(const Account& account) {
  const std::lock_guard lock(mutex_);
  Scope& scope = scope_of(account);
  scope.wake = nullptr;
  scope.max_local_bytes = 0;
  scope.news = {};
  for (Rooms* const map : {&scope.rooms, &scope.patterns})
    for (auto& [subject, room] : *map) {
      room.audience.set_complete();
      settle(room);
    }
}

void RoomTable::set_max_local_bytes(const Account& account, size_t max_bytes) {
  const std::lock_guard lock(mutex_);
  scope_of(account).max_local_bytes = max_bytes;
}

RoomTable::News RoomTable::pop_news(const Account& account) {
  const std::lock_guard lock(mutex_);
  return std::exchange(scope_of(account).news, {});
}

bool RoomTable::has_watchers(const Account& account, std::string_view subject) {
  const std::lock_guard lock(mutex_);
  const Room* const room = scope_of(account).find(subject);
  return room != nullptr && !room->audience.empty();
}

void RoomTable::set_complete(const Account& account, std::string_view subject) {
  const std::lock_guard lock(mutex_);
  if (Room* const room = scope_of(account).find(subject)) {
    room->audience.set_complete();
    settle(*room);
  }
}

void RoomTable::set_incomplete(const Account& account, std::string_view subject,
                               int64_t partial_ns) {
  const std::lock_guard lock(mutex_);
  if (Room* const room = scope_of(account).find(subject)) {
    room->audience.set_incomplete(partial_ns);
    settle(*room);
  }
}

std::optional<RoomTable::LocalList> RoomTable::next_local_list(const Account& account,
                                                               std::string_view pattern,
                                                               const std::string& previous,
                                                               bool with_texts) {
  const std::lock_guard lock(mutex_);
  const Scope& scope = scope_of(account);
  std::optional<LocalList> list;
  const auto take = [&](const Rooms::value_type& each) {
    const auto& [subject, room] = each;
    if (room.number == 0 || subject == previous) return false;
    list = {subject, room.number,
            with_texts ? room.roster.local_list(scope.max_local_bytes) : Roster::Texts()};
    return true;
  };
  proto::find_colliding(scope.rooms, pattern, take, previous);
  return list;
}

}  // namespace pipit::presence

#include "server/parts/fronts/presence/remote_rooms.h"

#include <iterator>
#include <utility>

#include "protocol/json_reader.h"
#include "protocol/sorted_subjects.h"

namespace pipit::presence {
namespace {

// Estimates that include allocator overhead, but not the strings.
constexpr size_t kRemoteRoomBytes = 160, kRemoteUserBytes = 128;

struct Entries {
  std::vector<Person> joined, left;
};

// The texts stay JSON, so that each front has the same bytes for an id.
std::string raw_member(proto::JsonReader& json) {
  proto::JsonText member;
  json.read(member);
  return std::move(member.text);
}

constexpr proto::JsonField<Person> kPersonFields[] = {
    {"id", [](proto::JsonReader& json, Person& out) { out.id = raw_member(json); }},
    {"name", [](proto::JsonReader& json, Person& out) { out.name = raw_member(json); }},
    {"data", [](proto::JsonReader& json, Person& out) { out.data = raw_member(json); }}};
constexpr proto::JsonShape<Person> kPersonShape{"Person", kPersonFields};

void read_joined(proto::JsonReader& json, Entries& out) {
  json.read(out.joined, kPersonShape, false);
}

constexpr proto::JsonField<Entries> kEntriesFields[] = {
    {"present", read_joined},
    {"joined", read_joined},
    {"left",
     [](proto::JsonReader& json, Entries& out) { json.read(out.left, kPersonShape, false); }}};
constexpr proto::JsonShape<Entries> kEntriesShape{"Entries", kEntriesFields};

// Also false for the empty entry that stands for a user who does not fit into a note.
bool is_complete_entry(const Person& person) {
  return person.id.starts_with('"') && person.name.starts_with('"') &&
         (person.data.empty() || person.data.starts_with('{'));
}

}  // namespace

bool RemoteRooms::apply_change(const PresenceNote& note, int64_t now_ns) {
  const auto found = rooms_.find(note.subject);
  const uint64_t known = found == rooms_.end() ? 0 : found->second.number;
  if (note.number == 0) {
    if (found != rooms_.end()) remove(found, 0);
    return true;
  }
  // A repetition, a second delivery by overlapping subscriptions, or a change that a list has overtaken.
  if (note.number <= known) {
    if (note.number == known) found->second.heard_ns = now_ns;
    return true;
  }
  Room* const room = note.after == known ? open(note.subject) : nullptr;
  if (room == nullptr) return false;
  room->number = note.number;
  room->heard_ns = now_ns;
  return apply_text(note, *room);
}

bool RemoteRooms::apply_list(const PresenceNote& note, int64_t now_ns) {
  Room* const room = open(note.subject);
  if (room == nullptr) return false;
  const bool is_whole = apply_text(note, *room);
  if (note.kind == PresenceNote::Kind::last) {
    for (auto user = room->users.begin(); user != room->users.end();)
      user = user->second.ask == note.ask ? std::next(user) : remove(*room, user, 0);
    room->number = note.number;
    room->heard_ns = now_ns;
  }
  return is_whole;
}

bool RemoteRooms::apply_text(const PresenceNote& note, Room& room) {
  Entries entries;
  if (!proto::read_json_request(note.text, false, entries, kEntriesShape).empty()) return false;
  for (const Person& person : entries.left)
    if (const auto user = room.users.find(person.id); user != room.users.end())
      remove(room, user, 0);
  bool is_whole = true;
  for (const Person& person : entries.joined) {
    const size_t bytes = kRemoteUserBytes + person.id.size() + Roster::bytes_of(person);
    if (const auto user = room.users.find(person.id); user != room.users.end())
      user->second.ask = note.ask;
    else if (is_complete_entry(person) && reserve(bytes))
      room.users[person.id] = {table_.join(account_, note.subject, person, Place::remote), note.ask,
                               bytes};
    else
      is_whole = false;
  }
  return is_whole;
}

RemoteRooms::Room* RemoteRooms::open(std::string_view subject) {
  if (const auto found = rooms_.find(subject); found != rooms_.end()) return &found->second;
  return reserve(kRemoteRoomBytes + subject.size()) ? &rooms_[std::string(subject)] : nullptr;
}

bool RemoteRooms::reserve(size_t bytes) {
  if (charge_.bytes() + bytes > kMaxBytes) return false;
  if (!charge_.owner()->may_grow(bytes)) {
    charge_.owner()->refuse(bytes);
    return false;
  }
  charge_.add(bytes);
  return true;
}

RemoteRooms::Users::iterator RemoteRooms::remove(Room& room, Users::iterator user,
                                                 int64_t leaves_ns) {
  table_.leave(user->second.seat, Place::remote, leaves_ns);
  charge_.remove(user->second.bytes);
  return room.users.erase(user);
}

void RemoteRooms::remove(Rooms::iterator room, int64_t leaves_ns) {
  Users& users = room->second.users;
  while (!users.empty()) remove(room->second, users.begin(), leaves_ns);
  charge_.remove(kRemoteRoomBytes + room->first.size());
  rooms_.erase(room);
}

void RemoteRooms::drop(std::string_view pattern, const Choice& choice) {
  std::vector<std::string_view> chosen;
  proto::find_colliding(rooms_, pattern, [&](const Rooms::value_type& each) {
    if (choice(each.first, each.second.heard_ns)) chosen.emplace_back(each.first);
    return false;
  });
  for (const std::string_view subject : chosen) remove(rooms_.find(subject), 0);
}

void RemoteRooms::drop_all(int64_t leaves_ns) {
  while (!rooms_.empty()) remove(rooms_.begin(), leaves_ns);
}

std::vector<std::string> RemoteRooms::unconfirmed_since(int64_t time_ns) const {
  std::vector<std::string> subjects;
  for (const auto& [subject, room] : rooms_)
    if (room.heard_ns < time_ns) subjects.push_back(subject);
  return subjects;
}

}  // namespace pipit::presence

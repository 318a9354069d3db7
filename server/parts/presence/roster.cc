#include "server/parts/presence/roster.h"

#include <algorithm>
#include <utility>

#include "protocol/json_writer.h"
#include "protocol/spare_capacity.h"

namespace pipit::presence {
namespace {

std::string as_json(std::string_view text) {
  std::string json;
  proto::JsonWriter(json).value(text);
  return json;
}

std::string_view cut_name(std::string_view name) {
  if (name.size() <= Person::kMaxNameBytes) return name;
  size_t size = Person::kMaxNameBytes;
  while (size > 0 && (name[size] & 0xc0) == 0x80) --size;  // inside a character of UTF-8
  return name.substr(0, size);
}

// The prefix and suffix around the entries of one message.
struct Brackets {
  std::string_view open, close;
};
constexpr Brackets kPresent{R"({"present":[)", "]}"};
constexpr Brackets kJoined{R"({"joined":[)", R"(],"left":[]})"};
constexpr Brackets kLeft{R"({"joined":[],"left":[)", "]}"};

constexpr std::string_view kIdKey = R"({"id":)", kNameKey = R"(,"name":)", kDataKey = R"(,"data":)";
constexpr size_t kMemberNodeBytes = 64;  // the links of the map, and what the allocator adds

// How to handle a single entry that exceeds the limit. An emptied entry is {}.
enum class Oversized : uint8_t { kept, emptied };

// Writes entries into texts of a limited size.
class EntryWriter {
 public:
  EntryWriter(size_t max_bytes, Oversized oversized, const Brackets& first)
      : max_bytes_(max_bytes), oversized_(oversized), text_(first.open), close_(first.close) {}

  void add(std::string_view id, std::string_view details) {
    size_t size = kIdKey.size() + id.size() + kNameKey.size() + details.size() + 2;
    const bool is_emptied = oversized_ == Oversized::emptied &&
                            kLeft.open.size() + size + kLeft.close.size() > max_bytes_;
    if (is_emptied && max_bytes_ == 0) return;
    if (is_emptied) size = std::string_view(",{}").size();
    if (has_entries_ && text_.size() + size + close_.size() > max_bytes_) next_text();
    if (text_.back() != '[') text_ += ',';
    if (is_emptied)
      text_ += "{}";
    else
      text_.append(kIdKey).append(id).append(kNameKey).append(details) += '}';
    has_entries_ = true;
  }
  // Further entries are users who have left. Requires: it has written "joined" so far.
  void begin_left() {
    text_ += R"(],"left":[)";
    close_ = kLeft.close;
    further_ = &kLeft;
  }
  Roster::Texts finish() {
    next_text();
    return std::move(texts_);
  }
  Roster::Texts finish_unless_empty() { return has_entries_ ? finish() : Roster::Texts(); }

 private:
  void next_text() {
    texts_.push_back(std::move(text_.append(close_)));
    text_ = further_->open;
    close_ = further_->close;
  }

  const size_t max_bytes_;
  const Oversized oversized_;
  const Brackets* further_ = &kJoined;
  std::string text_;
  std::string_view close_;
  Roster::Texts texts_;
  bool has_entries_ = false;
};

}  // namespace

Person Person::of(std::string_view identity, std::string_view name, std::string_view data) {
  return {as_json(identity), as_json(cut_name(name)), std::string(data)};
}

size_t Roster::bytes_of(const Person& person) {
  return kMemberNodeBytes + sizeof(Members::value_type) + person.id.size() + person.name.size() +
         kDataKey.size() + person.data.size();
}

size_t Roster::bytes_of(User user) {
  return kMemberNodeBytes + sizeof(*user) + user->first.size() + user->second.details.size();
}

Roster::User Roster::add(const Person& person, Place place) {
  const auto [user, is_new] = members_.try_emplace(person.id);
  Member& member = user->second;
  if (is_new) {
    member.details = person.name;
    member.name_size = static_cast<uint32_t>(person.name.size());
    if (!person.data.empty())
      release_spare_capacity(member.details.append(kDataKey).append(person.data));
  }
  if (place == Place::local) {
    ++member.subscriptions;
    if (!std::exchange(member.counted, true)) bytes_ += bytes_of(user);
    if (!member.local) unsettle(user, 0);
  } else {
    ++member.fronts;
    if (!member.listed) unsettle(user, 0);
  }
  return user;
}

void Roster::remove(User user, Place place, int64_t leaves_ns) {
  Member& member = user->second;
  const bool is_local = place == Place::local;
  if (--(is_local ? member.subscriptions : member.fronts) > 0) return;
  (is_local ? member.local_leaves_ns : member.remote_leaves_ns) = leaves_ns;
  unsettle(user, leaves_ns);
}

void Roster::unsettle(User user, int64_t due_ns) {
  if (!std::exchange(user->second.unsettled, true)) unsettled_.push_back(user);
  next_change_ns_ = std::min(next_change_ns_, due_ns);
}

Roster::Changes Roster::report(int64_t now_ns, size_t max_bytes, size_t max_local_bytes) {
  EntryWriter listed(max_bytes, Oversized::kept, kJoined);
  EntryWriter local(max_local_bytes, Oversized::emptied, kJoined);
  const std::vector<User> users = std::exchange(unsettled_, {});
  next_change_ns_ = kNever;
  for (const auto user : users) {
    Member& member = user->second;
    if (member.subscriptions > 0 && !std::exchange(member.local, true)) {
      ++local_count_;
      local.add(user->first, member.details);
    }
    if (member.subscriptions + member.fronts > 0 && !std::exchange(member.listed, true)) {
      ++listed_count_;
      listed.add(user->first, member.details);
    }
  }
  listed.begin_left();
  local.begin_left();
  for (const auto user : users) {
    Member& member = user->second;
    const std::string_view name = std::string_view(member.details).substr(0, member.name_size);
    member.unsettled = false;
    if (member.subscriptions > 0) continue;
    if (member.local && member.local_leaves_ns > now_ns) {
      unsettle(user, member.local_leaves_ns);
      continue;
    }
    if (std::exchange(member.local, false)) {
      --local_count_;
      local.add(user->first, name);
    }
    if (member.fronts > 0) continue;
    if (member.listed && member.remote_leaves_ns > now_ns) {
      unsettle(user, member.remote_leaves_ns);
      continue;
    }
    if (member.listed) {
      --listed_count_;
      listed.add(user->first, name);
    }
    if (member.counted) bytes_ -= bytes_of(user);
    members_.erase(user);
  }
  return {listed.finish_unless_empty(), local.finish_unless_empty()};
}

Roster::Texts Roster::list(size_t max_bytes) const {
  EntryWriter all(max_bytes, Oversized::kept, kPresent);
  for (const auto& [id, member] : members_)
    if (member.listed) all.add(id, member.details);
  return all.finish();
}

Roster::Texts Roster::local_list(size_t max_local_bytes) const {
  EntryWriter all(max_local_bytes, Oversized::emptied, kPresent);
  for (const auto& [id, member] : members_)
    if (member.local) all.add(id, member.details);
  return all.finish();
}

}  // namespace pipit::presence

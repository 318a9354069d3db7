#include "server/web/presence/roster.h"

#include <algorithm>
#include <utility>

#include "protocol/json_writer.h"

namespace pipit::presence {
namespace {

std::string as_json(std::string_view text) {
  std::string json;
  proto::JsonWriter(json).value(text);
  return json;
}

std::string_view cut_name(std::string_view name) {
  if (name.size() <= Roster::kMaxNameBytes) return name;
  size_t size = Roster::kMaxNameBytes;
  while (size > 0 && (name[size] & 0xc0) == 0x80) --size;  // inside a character of UTF-8
  return name.substr(0, size);
}

// What stands before and after the entries of one text.
struct Brackets {
  std::string_view open, close;
};
constexpr Brackets kPresent{R"({"present":[)", "]}"};
constexpr Brackets kJoined{R"({"joined":[)", R"(],"left":[]})"};
constexpr Brackets kLeft{R"({"joined":[],"left":[)", "]}"};

// Writes entries into texts of a limited size.
class EntryWriter {
 public:
  EntryWriter(size_t max_bytes, const Brackets& first, const Brackets& further)
      : max_bytes_(max_bytes), further_(&further), text_(first.open), close_(first.close) {}

  void add(std::string_view identity, std::string_view name) {
    constexpr std::string_view kId = R"({"id":)", kName = R"(,"name":)";
    const size_t size = kId.size() + identity.size() + kName.size() + name.size() + 2;
    if (has_entries_ && text_.size() + size + close_.size() > max_bytes_) next_text();
    if (text_.back() != '[') text_ += ',';
    text_.append(kId).append(identity).append(kName).append(name) += '}';
    has_entries_ = true;
  }
  // Further entries are users who have left. Requires: it has written "joined" so far.
  void begin_left() {
    text_ += R"(],"left":[)";
    close_ = kLeft.close;
    further_ = &kLeft;
  }
  bool has_entries() const { return has_entries_; }
  Roster::Texts finish() {
    next_text();
    return std::move(texts_);
  }

 private:
  void next_text() {
    texts_.push_back(std::move(text_.append(close_)));
    text_ = further_->open;
    close_ = further_->close;
  }

  const size_t max_bytes_;
  const Brackets* further_;
  std::string text_;
  std::string_view close_;
  Roster::Texts texts_;
  bool has_entries_ = false;
};

}  // namespace

size_t Roster::bytes_of(User user) {
  constexpr size_t kNodeBytes = 64;  // the links of the map, and what the allocator adds
  return kNodeBytes + sizeof(*user) + user->first.size() + user->second.name.size();
}

Roster::User Roster::add(std::string_view identity, std::string_view name) {
  const auto [user, is_new] = members_.try_emplace(as_json(identity));
  ++user->second.subscriptions;
  if (is_new) {
    user->second.name = as_json(cut_name(name));
    bytes_ += bytes_of(user);
    unsettle(user, 0);
  }
  return user;
}

void Roster::remove(User user, int64_t leaves_ns) {
  if (--user->second.subscriptions > 0) return;
  user->second.leaves_ns = leaves_ns;
  unsettle(user, leaves_ns);
}

void Roster::unsettle(User user, int64_t due_ns) {
  if (!std::exchange(user->second.unsettled, true)) unsettled_.push_back(user);
  next_change_ns_ = std::min(next_change_ns_, due_ns);
}

Roster::Texts Roster::report(int64_t now_ns, size_t max_bytes) {
  EntryWriter changes(max_bytes, kJoined, kJoined);
  const std::vector<User> users = std::exchange(unsettled_, {});
  next_change_ns_ = kNever;
  for (const auto user : users)
    if (Member& member = user->second; member.subscriptions > 0 && !member.listed) {
      member.listed = true;
      changes.add(user->first, member.name);
    }
  changes.begin_left();
  for (const auto user : users) {
    Member& member = user->second;
    member.unsettled = false;
    if (member.subscriptions > 0) continue;
    if (member.listed && member.leaves_ns > now_ns) {
      unsettle(user, member.leaves_ns);
      continue;
    }
    if (member.listed) changes.add(user->first, member.name);
    bytes_ -= bytes_of(user);
    members_.erase(user);
  }
  return changes.has_entries() ? changes.finish() : Texts();
}

Roster::Texts Roster::list(size_t max_bytes) const {
  EntryWriter all(max_bytes, kPresent, kJoined);
  for (const auto& [identity, member] : members_)
    if (member.listed) all.add(identity, member.name);
  return all.finish();
}

}  // namespace pipit::presence

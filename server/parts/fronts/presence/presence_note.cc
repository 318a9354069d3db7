#include "server/parts/fronts/presence/presence_note.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <system_error>

#include "protocol/subject.h"
#include "server/broker/front_subjects.h"

namespace pipit::presence {
namespace {

// By PresenceNote::Kind.
constexpr std::array<std::string_view, 7> kNoteKinds = {"change", "ask",  "list", "last",
                                                        "done",   "back", "omits"};

}  // namespace

std::optional<PresenceNote> PresenceNote::read(std::string_view payload) {
  const size_t head_size = payload.substr(0, kMaxHeadBytes).find('\n');
  if (head_size == std::string_view::npos) return std::nullopt;
  std::string_view rest = payload.substr(0, head_size);
  const auto word = [&rest] {
    const std::string_view first = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(first.size() + 1, rest.size()));
    return first;
  };
  const auto index =
      static_cast<size_t>(std::ranges::find(kNoteKinds, word()) - kNoteKinds.begin());
  if (index == kNoteKinds.size()) return std::nullopt;
  PresenceNote note{static_cast<Kind>(index), word(), word()};
  for (uint64_t* const number : {&note.ask, &note.part, &note.after, &note.number}) {
    const std::string_view digits = word();
    const auto [end, error] =
        std::from_chars(digits.data(), digits.data() + digits.size(), *number);
    if (error != std::errc() || end != digits.data() + digits.size()) return std::nullopt;
  }
  note.text = payload.substr(head_size + 1);
  const bool is_of_room =
      note.kind == Kind::change || note.kind == Kind::list || note.kind == Kind::last;
  if (!proto::is_valid_literal(note.front) || note.subject.size() > kMaxSubjectBytes ||
      !(is_of_room ? proto::is_valid_literal(note.subject) : proto::is_valid_subject(note.subject)))
    return std::nullopt;
  return note;
}

std::string PresenceNote::write() const {
  std::string payload(kNoteKinds[static_cast<size_t>(kind)]);
  payload.append(" ").append(front).append(" ").append(subject);
  for (const uint64_t each : {ask, part, after, number})
    payload.append(" ").append(std::to_string(each));
  return payload.append("\n").append(text);
}

std::string PresenceNote::to_room(std::string_view room) {
  return std::string(kFrontSubjects).append("ROOM.").append(room);
}

std::string PresenceNote::to_front(std::string_view run) {
  return to_all().append(".").append(run);
}

std::string PresenceNote::to_all() { return std::string(kFrontSubjects).append("PRESENCE"); }

}  // namespace pipit::presence

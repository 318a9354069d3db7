// PresenceNote: a message about presence from one front to others. Pure.
//
//   KIND FRONT SUBJECT ASK PART AFTER NUMBER\nTEXT
//
// FRONT is the run of the sender. TEXT is what watchers get, but only about the sender's local users.
//
//   kind    to               meaning
//   change  ROOM.<subject>   TEXT leads from the room's state AFTER to NUMBER. A repetition has two equal numbers, and no TEXT
//   ask     PRESENCE.<run>   a request, with the id ASK, for the lists of all rooms that SUBJECT matches
//   list    PRESENCE.<run>   a part of the list of one room. The notes of an answer count their PART from 0
//   last    PRESENCE.<run>   the last part of that list, which shows the state NUMBER
//   done    PRESENCE.<run>   the end of the answer: all other rooms that SUBJECT matches are empty
//   back    PRESENCE         the sender's line has returned, so its earlier notes may be lost
//   omits   PRESENCE[.<run>] replaces a change, a repetition or a list of a room whose subject is too long
//
// In TEXT, {} replaces a user that is too large for a note.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::presence {

// The string fields are views into the caller's memory.
struct PresenceNote {
  enum class Kind : uint8_t { change, ask, list, last, done, back, omits };
  // Longer subjects are not shared, because a hub closes a link whose lines or messages are too long.
  static constexpr size_t kMaxSubjectBytes = 256;
  // The maximum size of the fields before TEXT.
  static constexpr size_t kMaxHeadBytes = kMaxSubjectBytes + 128;

  Kind kind = Kind::change;
  std::string_view front = {}, subject = {};
  uint64_t ask = 0, part = 0, after = 0, number = 0;
  std::string_view text = {};

  // Returns nullopt if `payload` is not a valid note.
  static std::optional<PresenceNote> read(std::string_view payload);
  std::string write() const;

  // The subjects that carry notes. `room` may have wildcards.
  static std::string to_room(std::string_view room);
  static std::string to_front(std::string_view run);
  static std::string to_all();
};

}  // namespace pipit::presence

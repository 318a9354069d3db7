// OutboxMarks: which messages of an outbox the hub has stored, by the newest one of each subject there.
//
// The hub stores the messages of a subject in the order of their sequences. So each message carries a mark, which says "the
// hub has this subject up to here", and one question for each subject settles any number of messages. Usually the mark is
// the message's id: NAME-SEQUENCE-TIME. The time tells messages apart that have one sequence, because the edge's disk was
// put back to an earlier state.
//
// The header kHeader has the mark where the id cannot: if the publisher has given an id, or if messages of the subject were
// refused and still wait at the edge. It then ends with the range of their sequences, which the mark does not cover.
//
// No I/O. One thread.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "server/leaf/outbox_message.h"

namespace pipit {

class OutboxMarks {
 public:
  static constexpr std::string_view kHeader = "Pipit-Outbox";
  enum class Verdict : uint8_t {
    unasked,  // learn() was not called for its subject
    stored,
    missing,
    unknown,  // the hub cannot tell
  };

  // `name` tells this outbox from all others, and has no '-'.
  explicit OutboxMarks(std::string name = {}) : name_(std::move(name)) {}
  const std::string& name() const { return name_; }

  std::string id_of(const OutboxMessage& message) const;
  // The value of kHeader; empty: the id says all.
  std::string header_of(const OutboxMessage& message) const;
  // It was refused, so newer ones of its subject may have passed it. Its mark is only true if no other message is on
  // its way.
  bool is_overtaken(const OutboxMessage& message) const;
  void stored(const OutboxMessage& message);
  void refused(const OutboxMessage& message);

  // Remembers that it was sent and may be at the hub, although the outbox does not keep it in memory.
  void suspect(const OutboxMessage& message);
  bool is_suspect(const OutboxMessage& message) const;
  // The outbox has no message before this sequence any more.
  void forget_before(uint64_t seq);

  // `newest`: the headers of the hub's newest message on `subject`; nullopt: there is none, or it is not known.
  // `is_complete`: the hub would still have a newer one.
  void learn(const std::string& subject, std::optional<std::string_view> newest, bool is_complete);
  // For a message that was not sent since learn().
  Verdict judge(const OutboxMessage& message) const;
  void forget_answers() { answers_.clear(); }

 private:
  static constexpr size_t kMostAnswers = 16'384;
  struct Mark {
    uint64_t seq = 0, time_ms = 0;
    uint64_t refused_from = 0, refused_to = 0;  // 0: none
  };
  struct Answer {
    Mark mark;
    std::string id;
    bool is_complete = false;  // the hub has nothing behind the mark
  };

  std::string text_of(const Mark& mark) const;
  std::optional<Mark> read(std::string_view text) const;
  void note_refused(const std::string& subject, uint64_t from, uint64_t to);

  std::string name_;
  // All by subject:
  std::map<std::string, Mark> refused_;
  std::map<std::string, uint64_t> suspects_;  // up to this sequence
  std::unordered_map<std::string, Answer> answers_;
};

}  // namespace pipit

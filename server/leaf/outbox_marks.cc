#include "server/leaf/outbox_marks.h"

#include <algorithm>
#include <charconv>
#include <iterator>

#include "protocol/headers.h"

namespace pipit {
namespace {

constexpr int kDecimal = 10, kShortBase = 36;  // each message carries two ids

void append_mark_part(std::string& text, uint64_t number, int base) {
  char digits[20];
  text += '-';
  text.append(digits, std::to_chars(std::begin(digits), std::end(digits), number, base).ptr);
}

bool take_mark_part(std::string_view& text, uint64_t& number, int base) {
  if (!text.starts_with('-')) return false;
  const auto read = std::from_chars(text.data() + 1, text.data() + text.size(), number, base);
  text.remove_prefix(static_cast<size_t>(read.ptr - text.data()));
  return read.ec == std::errc();
}

}  // namespace

std::string OutboxMarks::text_of(const Mark& mark) const {
  std::string text = name_;
  append_mark_part(text, mark.seq, kDecimal);
  append_mark_part(text, mark.time_ms, kShortBase);
  if (mark.refused_to == 0) return text;
  append_mark_part(text, mark.refused_from, kDecimal);
  append_mark_part(text, mark.refused_to, kDecimal);
  return text;
}

std::optional<OutboxMarks::Mark> OutboxMarks::read(std::string_view text) const {
  if (!text.starts_with(name_)) return std::nullopt;
  text.remove_prefix(name_.size());
  Mark mark;
  if (!take_mark_part(text, mark.seq, kDecimal) || !take_mark_part(text, mark.time_ms, kShortBase))
    return std::nullopt;
  if (!text.empty() && (!take_mark_part(text, mark.refused_from, kDecimal) ||
                        !take_mark_part(text, mark.refused_to, kDecimal) || !text.empty()))
    return std::nullopt;
  return mark;
}

std::string OutboxMarks::id_of(const OutboxMessage& message) const {
  return text_of({message.seq, message.time_ms});
}

std::string OutboxMarks::header_of(const OutboxMessage& message) const {
  const auto found = refused_.find(message.subject);
  if (found == refused_.end())
    return message.headers.empty() || message.id == id_of(message) ? "" : id_of(message);
  Mark mark = found->second;
  if (message.seq > mark.seq) {
    mark.seq = message.seq;
    mark.time_ms = message.time_ms;
  }
  return text_of(mark);
}

bool OutboxMarks::is_overtaken(const OutboxMessage& message) const {
  const auto found = refused_.find(message.subject);
  return found != refused_.end() && message.seq <= found->second.refused_to;
}

void OutboxMarks::stored(const OutboxMessage& message) {
  const auto found = refused_.find(message.subject);
  if (found == refused_.end() || message.seq <= found->second.seq) return;
  found->second.seq = message.seq;
  found->second.time_ms = message.time_ms;
}

void OutboxMarks::note_refused(const std::string& subject, uint64_t from, uint64_t to) {
  Mark& mark = refused_[subject];
  mark.refused_from = mark.refused_to == 0 ? from : std::min(mark.refused_from, from);
  mark.refused_to = std::max(mark.refused_to, to);
}

void OutboxMarks::refused(const OutboxMessage& message) {
  note_refused(message.subject, message.seq, message.seq);
}

void OutboxMarks::suspect(const OutboxMessage& message) {
  uint64_t& seq = suspects_[message.subject];
  seq = std::max(seq, message.seq);
  answers_.erase(message.subject);
}

bool OutboxMarks::is_suspect(const OutboxMessage& message) const {
  const auto found = suspects_.find(message.subject);
  return found != suspects_.end() && message.seq <= found->second;
}

void OutboxMarks::forget_before(uint64_t seq) {
  std::erase_if(refused_, [seq](const auto& each) { return each.second.refused_to < seq; });
  std::erase_if(suspects_, [seq](const auto& each) { return each.second < seq; });
}

void OutboxMarks::learn(const std::string& subject, std::optional<std::string_view> newest,
                        bool is_complete) {
  // The outbox asks again where an answer is missing.
  if (answers_.size() >= kMostAnswers) answers_.clear();
  Answer& answer = answers_[subject] = {{}, {}, is_complete};
  if (!newest) return;
  answer.id = proto::header_value(*newest, "Nats-Msg-Id").value_or("");
  const std::optional<Mark> mark = read(proto::header_value(*newest, kHeader).value_or(answer.id));
  // Another publisher's message may hide those of this outbox.
  answer.is_complete = is_complete && mark;
  if (!mark) return;
  answer.mark = *mark;
  if (mark->refused_to == 0) return;
  note_refused(subject, mark->refused_from, mark->refused_to);
  Mark& known = refused_[subject];
  if (mark->seq <= known.seq) return;
  known.seq = mark->seq;
  known.time_ms = mark->time_ms;
}

OutboxMarks::Verdict OutboxMarks::judge(const OutboxMessage& message) const {
  const auto found = answers_.find(message.subject);
  if (found == answers_.end()) return Verdict::unasked;
  const auto& [mark, id, is_complete] = found->second;
  if (message.seq > mark.seq) return is_complete ? Verdict::missing : Verdict::unknown;
  if (message.time_ms > mark.time_ms) return Verdict::unknown;
  const bool may_be_refused = mark.refused_from <= message.seq && message.seq <= mark.refused_to;
  return may_be_refused && message.id != id ? Verdict::unknown : Verdict::stored;
}

}  // namespace pipit

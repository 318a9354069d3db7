#include "server/parts/outbox/outbox_marks.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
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

std::string_view mark_text_in(std::string_view headers) {
  const std::string_view id = proto::header_value(headers, "Nats-Msg-Id").value_or("");
  return proto::header_value(headers, OutboxMarks::kHeader).value_or(id);
}

std::string_view name_in_mark(std::string_view text) { return text.substr(0, text.find('-')); }

}  // namespace

std::string OutboxMarks::text_of(const Mark& mark) const {
  std::string text = names_.name_of(mark.seq);
  append_mark_part(text, mark.seq, kDecimal);
  append_mark_part(text, mark.time_ms, kShortBase);
  if (mark.refused_to == 0 && mark.open_from == 0) return text;
  append_mark_part(text, mark.refused_from, kDecimal);
  append_mark_part(text, mark.refused_to, kDecimal);
  if (mark.open_from == 0) return text;
  append_mark_part(text, mark.open_from, kDecimal);
  append_mark_part(text, mark.hub_seq, kDecimal);
  return text;
}

std::optional<OutboxMarks::Mark> OutboxMarks::read(std::string_view text) {
  text.remove_prefix(name_in_mark(text).size());
  Mark mark;
  if (!take_mark_part(text, mark.seq, kDecimal) || !take_mark_part(text, mark.time_ms, kShortBase))
    return std::nullopt;
  if (!text.empty() && (!take_mark_part(text, mark.refused_from, kDecimal) ||
                        !take_mark_part(text, mark.refused_to, kDecimal)))
    return std::nullopt;
  if (!text.empty() && (!take_mark_part(text, mark.open_from, kDecimal) ||
                        !take_mark_part(text, mark.hub_seq, kDecimal) || !text.empty()))
    return std::nullopt;
  return mark;
}

std::optional<OutboxMarks::Mark> OutboxMarks::read_own(std::string_view text) const {
  const std::optional<Mark> mark = read(text);
  return mark && name_in_mark(text) == names_.name_of(mark->seq) ? mark : std::nullopt;
}

std::optional<OutboxMarks::Mark> OutboxMarks::mark_in(std::string_view headers) const {
  return read_own(mark_text_in(headers));
}

bool OutboxMarks::is_own_id(std::string_view id) const { return read_own(id).has_value(); }

void OutboxMarks::note_foreign(std::string_view headers, Findings& findings) const {
  const std::string_view text = mark_text_in(headers), name = name_in_mark(text);
  const std::optional<Mark> mark = read(text);
  if (!mark) return;
  if (names_.is_related(name)) findings.related_seq = std::max(findings.related_seq, mark->seq);
  const uint64_t last_seq = names_.last_seq_of(name);
  if (last_seq != 0 && last_seq < mark->seq &&
      last_seq > names_.last_seq_of(name_in_mark(mark_text_in(findings.continued))))
    findings.continued = headers;
}

uint64_t OutboxMarks::seq_in(std::string_view headers) const {
  return mark_in(headers).value_or(Mark()).seq;
}

std::string OutboxMarks::id_of(const OutboxMessage& message) const {
  return text_of({message.seq, message.time_ms});
}

std::string OutboxMarks::header_of(const OutboxMessage& message) const {
  const auto refused = refused_.find(message.subject);
  const auto open = open_.find(message.subject);
  if (refused == refused_.end() && open == open_.end())
    return message.headers.empty() || message.id == id_of(message) ? "" : id_of(message);
  Mark mark = refused == refused_.end() ? Mark() : refused->second;
  mark.raise({message.seq, message.time_ms});
  if (open == open_.end()) return text_of(mark);
  const auto& [hub_seqs, last, learned] = open->second;
  mark.raise(last);
  mark.open_from = learned.is_open() ? learned.open_from : UINT64_MAX;
  mark.hub_seq = learned.is_open() ? learned.hub_seq : UINT64_MAX;
  if (!hub_seqs.empty()) {
    mark.open_from = std::min(mark.open_from, hub_seqs.begin()->first);
    mark.hub_seq = std::min(mark.hub_seq, hub_seqs.begin()->second);
  }
  if (mark.open_from == UINT64_MAX) mark.open_from = 0;
  return text_of(mark);
}

bool OutboxMarks::is_overtaken(const OutboxMessage& message) const {
  const auto found = refused_.find(message.subject);
  return found != refused_.end() && message.seq <= found->second.refused_to;
}

void OutboxMarks::sent(const OutboxMessage& message, uint64_t hub_seq, bool is_ordered) {
  if (is_overtaken(message) || (is_ordered && !open_.contains(message.subject))) return;
  Open& open = open_[message.subject];
  if (message.seq <= open.learned.seq) hub_seq = open.learned.hub_seq;
  // Messages are sent in their order, so all earlier ones are stored or in `hub_seqs` now.
  open.learned.open_from = std::max(open.learned.open_from, message.seq + 1);
  if (is_ordered && message.seq > open.last.seq) return;
  open.hub_seqs.try_emplace(message.seq, hub_seq);
  open.last.raise({message.seq, message.time_ms});
}

// The message needs no place in the open range any more.
void OutboxMarks::close(const OutboxMessage& message) {
  const auto found = open_.find(message.subject);
  if (found == open_.end()) return;
  Open& open = found->second;
  open.hub_seqs.erase(message.seq);
  // The mark of a refused message has to name the highest sequence when it is tried again.
  if (const auto refused = refused_.find(message.subject); refused != refused_.end())
    refused->second.raise(open.last);
  if (open.hub_seqs.empty() && !open.learned.is_open()) open_.erase(found);
}

void OutboxMarks::stored(const OutboxMessage& message) {
  close(message);
  const auto found = refused_.find(message.subject);
  if (found != refused_.end()) found->second.raise({message.seq, message.time_ms});
}

void OutboxMarks::note_refused(const std::string& subject, uint64_t from, uint64_t to) {
  Mark& mark = refused_[subject];
  mark.refused_from = mark.refused_to == 0 ? from : std::min(mark.refused_from, from);
  mark.refused_to = std::max(mark.refused_to, to);
}

void OutboxMarks::refused(const OutboxMessage& message) {
  note_refused(message.subject, message.seq, message.seq);
  close(message);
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
  for (auto& [subject, open] : open_)
    open.hub_seqs.erase(open.hub_seqs.begin(), open.hub_seqs.lower_bound(seq));
  std::erase_if(open_, [seq](const auto& each) { return each.second.last.seq < seq; });
  std::erase_if(suspects_, [seq](const auto& each) { return each.second < seq; });
}

std::optional<uint64_t> OutboxMarks::search_after(std::string_view newest) const {
  const std::optional<Mark> mark = mark_in(newest);
  return mark && mark->is_open() ? std::optional(mark->hub_seq) : std::nullopt;
}

void OutboxMarks::learn(const std::string& subject, Findings findings) {
  // The outbox asks again where an answer is missing.
  if (answers_.size() >= kMostAnswers) answers_.clear();
  Answer& answer =
      answers_[subject] = {{}, std::move(findings.ids), findings.is_complete, findings.has_all_ids};
  if (!findings.newest && !findings.continued.empty()) {
    // Its sender had this store's messages up to the end of that name, and different ones afterwards.
    const std::string_view text = mark_text_in(findings.continued);
    answer.mark = read(text).value_or(Mark());
    answer.mark.seq = names_.last_seq_of(name_in_mark(text));
    answer.has_all_ids = false;
  }
  if (!findings.newest) return;
  const std::optional<Mark> mark = mark_in(*findings.newest);
  // Another publisher's message may hide those of this outbox.
  answer.is_complete = answer.is_complete && mark;
  if (!mark) return;
  answer.mark = *mark;
  if (mark->is_open()) {
    Open& open = open_[subject];
    open.learned = *mark;
    open.last.raise(*mark);
  }
  if (mark->refused_to == 0) return;
  note_refused(subject, mark->refused_from, mark->refused_to);
  refused_[subject].raise(*mark);
}

OutboxMarks::Verdict OutboxMarks::judge(const OutboxMessage& message) const {
  const auto found = answers_.find(message.subject);
  if (found == answers_.end()) return Verdict::unasked;
  const auto& [mark, ids, is_complete, has_all_ids] = found->second;
  if (message.seq > mark.seq) return is_complete ? Verdict::missing : Verdict::unknown;
  if (message.time_ms > mark.time_ms) return Verdict::unknown;
  if (ids.contains(message.id)) return Verdict::stored;
  if (message.seq <= restored_) return Verdict::unknown;
  if (mark.refused_from <= message.seq && message.seq <= mark.refused_to) return Verdict::unknown;
  if (!mark.is_open() || message.seq < mark.open_from) return Verdict::stored;
  return has_all_ids ? Verdict::missing : Verdict::unknown;
}

}  // namespace pipit

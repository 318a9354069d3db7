#include "server/parts/outbox/subject_search.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "protocol/headers.h"
#include "protocol/message_ids.h"

namespace pipit {

SubjectSearch::SubjectSearch(const OutboxMarks& marks, const HubStreams::Stream& stream,
                             uint64_t lowest, size_t max_message)
    : marks_(marks),
      max_per_subject_(stream.max_per_subject),
      max_message_(stream.max_message > 0 ? std::min(max_message, stream.max_message)
                                          : max_message),
      // A sequence beyond the stream's end belongs to an earlier stream of this name.
      lowest_(lowest <= stream.last_seq + 1 || lowest == kNewestOnly ? lowest : 0),
      low_(std::max<uint64_t>(lowest_, 1)) {
  findings_.is_complete = findings_.has_all_ids = stream.keeps;
}

std::vector<SubjectSearch::Query> SubjectSearch::on_answer(Query query,
                                                           const StoredMessage* message) {
  if (reads_ids_ && round_answers_ >= kMostIdQueries) return on_unanswered();
  ++round_answers_;
  if (message != nullptr && (query.from == 0 || message->seq < query.end)) {
    note(*message);
    if (query.from == 0)
      high_ = message->seq;
    else
      add_range(std::max({query.from, message->seq, reads_ids_ ? 0 : own_seq_}) + 1, query.end);
  }
  return finish_query();
}

std::vector<SubjectSearch::Query> SubjectSearch::on_unanswered() {
  has_holes_ = true;
  findings_.has_all_ids = false;
  if (!reads_ids_) findings_.is_complete = false;
  return finish_query();
}

void SubjectSearch::note(const StoredMessage& message) {
  // The limit may have deleted messages that the search does not find.
  if (++messages_ == max_per_subject_) findings_.has_all_ids = false;
  if (!reads_ids_) {
    if (!marks_.is_own(message.headers)) {
      marks_.note_foreign(message.headers, findings_);
      if (message.headers.size() + message.payload.size() + OutboxMessage::kAddedBytes >
          max_message_)
        unmarked_seq_ = std::max(unmarked_seq_, message.seq);
      return;
    }
    if (message.seq < own_seq_) return;
    own_seq_ = message.seq;
    findings_.newest = message.headers;
    findings_.ids.clear();
  }
  const std::string_view id = proto::header_value(message.headers, "Nats-Msg-Id").value_or("");
  findings_.ids.emplace(id);
  // A link with `rooms` has removed the scope with which the outbox has sent it.
  findings_.ids.emplace(proto::scoped_id(proto::sender_in(message.headers), id));
}

// Each answer halves the rest of its range, so a range of n messages takes about log2(n) round trips.
void SubjectSearch::add_range(uint64_t from, uint64_t end) {
  if (from >= end) return;
  const uint64_t middle = from + (end - from) / 2;
  if (from < middle) queries_.push_back({from, middle});
  queries_.push_back({middle, end});
}

void SubjectSearch::begin_round() {
  low_ = std::max(low_, own_seq_ + 1);
  if (low_ < high_ && !has_holes_) {
    if (std::exchange(round_answers_, 0) < kLargeRound)
      width_ = 4 * std::min(width_, UINT64_MAX / 4);
    const uint64_t upper = std::min(width_, high_ - low_);
    high_ -= upper;
    add_range(high_, high_ + upper);
    const uint64_t lower = lowest_ == 0 ? 0 : std::min(width_, high_ - low_);
    add_range(low_, low_ + lower);
    low_ += lower;
    return;
  }
  reads_ids_ = true;
  round_answers_ = 0;
  const bool may_be_displaced =
      own_seq_ == 0 && max_per_subject_ > 0 && messages_ >= max_per_subject_;
  if (may_be_displaced || unmarked_seq_ > own_seq_)
    findings_.is_complete = findings_.has_all_ids = false;
  findings_.covers_only_sought = own_seq_ == 0 && lowest_ > 1 && messages_ > 0;
  if (const auto after = findings_.newest ? marks_.search_after(*findings_.newest) : std::nullopt) {
    // Otherwise the stream was made again in between.
    findings_.has_all_ids = findings_.has_all_ids && *after < own_seq_;
    add_range(*after + 1, own_seq_);
  }
}

std::vector<SubjectSearch::Query> SubjectSearch::finish_query() {
  if (--pending_ == 0 && queries_.empty() && !reads_ids_ && lowest_ != kNewestOnly) begin_round();
  pending_ += queries_.size();
  return std::exchange(queries_, {});
}

}  // namespace pipit

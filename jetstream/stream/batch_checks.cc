#include "jetstream/stream/batch_checks.h"

namespace pipit::js {

namespace {

using Header = PublishHeader;

}  // namespace

std::optional<ApiError> BatchSoFar::before(const Publish& publish, uint64_t last_seq) const {
  const PublishHeaders& asks = publish.asks;
  if (!asks[Header::expected_last_msg_id].empty())
    return api_error(JsErr::atomic_unsupported_header, "Nats-Expected-Last-Msg-Id");
  if (ids_.contains(publish.id)) return api_error(JsErr::atomic_duplicate_id);
  if (!asks[Header::expected_last_subject_seq].empty()) {
    const std::string_view other = asks[Header::expected_last_subject_seq_subject];
    if (subjects_.contains(other.empty() ? publish.subject : other))
      return api_error(JsErr::wrong_last_sequence_constant);
  }
  // Only the first message may expect the stream's last sequence.
  if (count_ > 0 && !asks[Header::expected_last_seq].empty()) {
    if (asks.number(Header::expected_last_seq) == last_seq + count_)
      return api_error(JsErr::wrong_last_sequence_constant);
    return api_error(JsErr::wrong_last_sequence, std::to_string(last_seq + count_));
  }
  return std::nullopt;
}

std::optional<ApiError> BatchSoFar::after(const Publish& publish) {
  if (publish.rollup == Publish::Rollup::subject && subjects_.contains(publish.subject))
    return api_error(JsErr::rollup_failed, "batch rollup sub invalid");
  if (publish.rollup == Publish::Rollup::all && count_ > 0)
    return api_error(JsErr::rollup_failed, "batch rollup all invalid");
  ++count_;
  subjects_.emplace(publish.subject);
  if (!publish.id.empty()) ids_.emplace(publish.id);
  add_counter(publish);
  return std::nullopt;
}

void BatchSoFar::add_counter(const Publish& publish) {
  if (publish.counter) counters_.insert_or_assign(std::string(publish.subject), *publish.counter);
}

const CounterState* BatchSoFar::counter(std::string_view subject) const {
  const auto found = counters_.find(subject);
  return found == counters_.end() ? nullptr : &found->second;
}

}  // namespace pipit::js

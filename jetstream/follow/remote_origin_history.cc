// This part of RemoteOrigin finds out whether the origin still has the history that was copied.
#include <algorithm>
#include <utility>

#include "jetstream/config/stream_config_json.h"
#include "jetstream/follow/follower.h"
#include "jetstream/follow/remote_origin.h"
#include "jetstream/follow/resumptions.h"
#include "protocol/json_reader.h"

namespace pipit::js {
namespace {

int64_t read_unix_ns(proto::JsonReader& json) {
  std::optional<proto::Timestamp> time;
  read_timestamp(json, time);
  return time ? time->unix_ns() : 0;
}

struct CheckedOrigin {
  int64_t created_ns = 0;
  store::StreamState state;
};
constexpr proto::JsonField<store::StreamState> kCheckedStateFields[] = {
    {"messages", [](proto::JsonReader& json, store::StreamState& s) { json.read(s.messages); }},
    {"first_seq", [](proto::JsonReader& json, store::StreamState& s) { json.read(s.first_seq); }},
    {"last_seq", [](proto::JsonReader& json, store::StreamState& s) { json.read(s.last_seq); }},
    {"first_ts",
     [](proto::JsonReader& json, store::StreamState& s) { s.first_ts_ns = read_unix_ns(json); }},
};
constexpr proto::JsonShape<store::StreamState> kCheckedState{"StreamState", kCheckedStateFields};
constexpr proto::JsonField<CheckedOrigin> kCheckedOriginFields[] = {
    {"created",
     [](proto::JsonReader& json, CheckedOrigin& o) { o.created_ns = read_unix_ns(json); }},
    {"state", [](proto::JsonReader& json, CheckedOrigin& o) { json.read(o.state, kCheckedState); }},
};

}  // namespace

// 0: the start is not a sequence.
uint64_t RemoteOrigin::first_to_deliver() const {
  if (unacknowledged_seq_ != 0) return unacknowledged_seq_;
  // A front-end server compares its copies itself. Without any time, a job at the position would be copied again.
  const bool rereads = start_.position.seq != 0 &&
                       (start_.position.has_time() || start_.last_read.message_ns > 0) &&
                       !stream_.config.metadata.contains(kOriginCreatedKey);
  return rereads ? start_.position.seq : start_.seq;
}

// A consumer has opened. `shows_history`: it has a message to deliver, or will deliver each reused sequence.
void RemoteOrigin::begin_check(const std::string& identity, bool shows_history) {
  // Other sources learn of another history from the identity or from their deliveries.
  const bool needs_check =
      is_mirror_ || (!source_.consumer && !is_queue() && (identity.empty() || !shows_history));
  check_.begin(needs_check && start_.has_copied ? last_ : 0, start_.last_read.message_ns, identity);
  origin_last_seq_ = UINT64_MAX;
  if (!check_.has_other_history()) stopped_pause_ns_ = kPauseNs;
  state_due_ns_ = 0;
  if (!check_.is_due()) return check_.set_behind(false);
  if (ask_for_origin_state() && !is_state_withheld_)
    state_due_ns_ = world_.clock.monotonic_ns() + 2 * kPauseNs;
}

// If the origin has deleted the message at the position, only its state shows another history, and deliveries can overtake that
// reply. An origin may not permit the request, so the wait is short, and is not repeated once it has expired.
bool RemoteOrigin::awaits_origin_state(int64_t now_ns) {
  if (state_due_ns_ == 0) return false;
  check_origin(now_ns);
  // For a stopped mirror, the state shows whether the origin is still the same one.
  if (!check_.is_undecided() && !check_.has_other_history()) state_due_ns_ = 0;
  if (state_due_ns_ == 0) return false;
  if (now_ns < state_due_ns_) return wire_->peek_seq().value_or(UINT64_MAX) > last_;
  state_due_ns_ = 0;
  is_state_withheld_ = true;
  return false;
}

void RemoteOrigin::check_origin(int64_t now_ns) {
  if (!check_.is_due()) return;
  if (const auto answer = check_wire_->take_answer()) {
    check_wire_->listen({});
    state_due_ns_ = 0;
    is_state_withheld_ = false;
    CheckedOrigin origin;
    proto::JsonReader(answer->body, false)
        .read(origin, proto::JsonShape<CheckedOrigin>{"StreamInfo", kCheckedOriginFields});
    if (origin.created_ns != 0) {
      check_.compare(origin.created_ns, origin.state);
      origin_last_seq_ = origin.state.last_seq;
      has_new_identity_ = false;
    }
    check_at_ns_ = now_ns + kAnswerNs;
  }
  if (now_ns >= check_at_ns_) ask_for_origin_state();
}

// False: the request has no subscriber.
bool RemoteOrigin::ask_for_origin_state() {
  constexpr int64_t kUnansweredNs = 60 * kPauseNs;
  check_at_ns_ = world_.clock.monotonic_ns() + kUnansweredNs;
  return check_wire_->ask(subject_of(api::stream_info(source_.name)),
                          "$JSC.R." + world_.settings.new_id().substr(0, 8), {}, {});
}

// Examines a delivery. Returns false if it has closed the consumer.
bool RemoteOrigin::examine(const store::StoredMessage& message, bool is_passed) {
  if (consumed_ == 0) check_origin(world_.clock.monotonic_ns());
  if (!is_passed) {
    if (check_.admits_next()) return true;
    leave_history();
    return false;
  }
  const ReadPosition found{message.seq, message.ts_ns};
  ReadPosition copied = start_.position;
  // Some servers move a start beyond their end to that end.
  if (!acknowledges_ && found.seq < first_to_deliver() && start_.has_copied) check_.on_early_end();
  if (is_mirror_ && found.seq < copied.seq)
    if (const auto copy = stream_.store->read(stream_.id, found.seq); copy.is_found())
      copied = {found.seq, copy.value().ts_ns};
  check_.compare(copied, found);
  const HistoryMatch match = match_history(copied, found);
  if (match == HistoryMatch::same) return true;
  if (check_.has_other_history() || (match == HistoryMatch::other && !is_mirror_)) {
    leave_history();
    return false;
  }
  const auto is_copied = may_discard(message);
  if (!is_copied)
    reopen("the disk cannot read the copy of a redelivered message");
  else if (!is_copied.value())
    keep_at_origin(message.seq);
  else if (found.seq == copied.seq && !copied.has_time())
    start_.position = found;
  return is_copied.value_or(false);
}

// Closes the consumer without acknowledging what it has delivered of another history.
void RemoteOrigin::leave_history() {
  constexpr int64_t kLongestPauseNs =
      60 * kPauseNs;  // each attempt transfers a part of the backlog
  reopen("the origin has another history");
  if (is_mirror_) {
    stopped_pause_ns_ = std::min(2 * stopped_pause_ns_, kLongestPauseNs);
    try_at_ns_ = world_.clock.monotonic_ns() + stopped_pause_ns_;
    return;
  }
  starts_over_ = true;
  if (!acknowledges_ || source_.consumer || consumer_start_ <= 1) return;
  // An interest stream would delete the messages that wait for the consumer.
  replace_ = consumer_start_ > origin_last_seq_ ? Replace::always : Replace::in_a_queue;
  has_doubted_ = true;
}

// For a message with a sequence that was passed: whether it was copied, or stays at the origin although it is acknowledged.
Result<bool> RemoteOrigin::may_discard(const store::StoredMessage& message) const {
  if (!acknowledges_) return true;
  // Only another history has a newer message at such a sequence.
  if (kept_ == Kept::by_limits)
    return is_mirror_ || start_.last_read.message_ns == 0 ||
           message.ts_ns <= start_.last_read.message_ns;
  if (is_mirror_) {
    const auto copy = stream_.store->read(stream_.id, message.seq);
    if (copy.has_failed()) return copy.error();
    if (copy.is_found()) return copy.value().ts_ns == message.ts_ns;
  }
  // A message that was read after the start may belong to another history, so its time proves nothing about earlier sequences.
  const bool is_before_start = begun_at_.has_time() && message.seq <= begun_at_.seq;
  // Another consumer of the same name may have wider filters.
  return message.ts_ns <= (is_before_start ? begun_at_.ts_ns : start_.last_read.message_ns) &&
         consumer_ns_ == start_.last_read.consumer_ns;
}

// Closes the consumer without acknowledging this message.
void RemoteOrigin::keep_at_origin(uint64_t seq) {
  constexpr int64_t kStoppedNs = 60 * kPauseNs;
  const bool may_be_deleted = kept_ != Kept::unknown;  // otherwise the retention is queried first
  has_doubted_ = true;
  reopen("the origin delivered an earlier sequence that may not have been copied");
  if (!may_be_deleted) return;
  if (is_mirror_) {
    try_at_ns_ = world_.clock.monotonic_ns() + kStoppedNs;
    return report(
        api_error(JsErr::mirror_consumer_setup_failed,
                  "the mirror has passed sequence " + std::to_string(seq) +
                      " without the message that its origin has there now, and going on "
                      "would delete that message: delete the mirror and create it again"));
  }
  log(Settings::Say::warning, "copies '" + source_.name + "' again from sequence " +
                                  std::to_string(seq) +
                                  ", because nothing proves that it has that message");
  reread(seq);
}

void RemoteOrigin::reread(uint64_t seq) {
  begin(
      {.seq = seq, .identity = start_.identity, .has_copied = true, .last_read = start_.last_read});
}

}  // namespace pipit::js

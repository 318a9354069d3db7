#include "jetstream/follow/source.h"

#include <algorithm>
#include <utility>

#include "jetstream/follow/mirror.h"
#include "jetstream/stream/stream.h"
#include "protocol/header_edit.h"
#include "protocol/jetstream/stream_identity.h"
#include "protocol/subject_bytes.h"

namespace pipit::js {

Source::Source(FollowerWorld& world, const SetupRef& stream, const StreamSource& source,
               std::shared_ptr<EarlierCopies> earlier)
    : Follower(world, stream, source),
      key_(source_key(source)),
      start_{source.opt_start_seq, source.opt_start_time ? source.opt_start_time->unix_ns() : 0},
      earlier_(std::move(earlier)) {
  earlier_->add_source(key_);
  if (const auto state = stream->store->state(stream->id)) before_ = state.value();
}

uint64_t Source::seq_at_origin(const store::StoredMessage& message) const {
  return source_seq(source_header_of(message), key_).value_or(0);
}

// A restored origin has the messages of its earlier life.
bool Source::is_copy_of(const store::StoredMessage& copy,
                        const store::StoredMessage& original) const {
  const std::string_view header = source_header_of(copy);
  const std::string_view identity = source_identity(header);  // before 2.15 there is none
  return seq_at_origin(copy) == original.seq &&
         proto::with_escaped_returns(source_subject(header)) ==
             proto::with_escaped_returns(original.subject) &&
         (is_restored_ || identity.empty() || identity == identity_) &&
         original.ts_ns <= copy.ts_ns && original.payload == copy.payload;
}

// By the newest copy after the note, or else by the note. Nothing: this source has never begun.
Result<std::optional<Source::Note>> Source::find_position() const {
  auto stored = notes_.find(key_);
  if (!stored) return stored;
  const std::optional<Note>& note = stored.value();
  const uint64_t noted = note ? note->stream_seq : 0;
  std::optional<Note> copy;
  for (uint64_t below = copies_end_; !copy && below > noted + 1;) {
    const auto message = message_before(*stream_, below);
    if (message.has_failed()) return message.error();
    if (!message.is_found() || message.value().seq <= noted) break;
    copy = position_of(message.value(), key_);
    below = message.value().seq;
  }
  if (copies_end_ == 0) {
    auto earlier = earlier_->find(*stream_, key_, noted);
    if (!earlier) return earlier;
    copy = std::move(earlier).value();
  }
  if (!copy) return stored;
  if (note) copy->last_read.consumer_ns = note->last_read.consumer_ns;
  return copy;
}

void Source::taken(const CopyOutcome& /*outcome*/) {
  if (const auto state = stream_->store->state(stream_->id))
    copies_end_ = std::max(copies_end_, state.value().last_seq + 1);
}

// For what no batch has noted: that it has begun, what its filter passes over, and messages of
// others in its stream, which it need not look through after a start.
void Source::at_rest(uint64_t next, uint64_t /*lag*/) {
  const auto state = stream_->store->committed(stream_->id);
  if (!state) return;
  const uint64_t here = state.value().last_seq;
  if (noted_ && here < noted_->stream_seq + world_.note_every &&
      next < noted_->next + world_.note_every)
    return;
  noted_ = {here, next, copied_, identity_, created_ns_, start_, last_read()};
  notes_.write(key_, *noted_);
}

Result<uint64_t> Source::begin(const StreamSetup& origin, const store::CommittedState& state) {
  auto configured = configured_start(source_, origin, state);
  if (!configured) return configured;
  const auto found = find_position();
  if (!found) return found.error();
  const std::optional<Note>& position = found.value();
  uint64_t start = configured.value();
  // With an earlier life of the origin. An attempt with this life may have failed, and is repeated.
  const bool has_begun = !identity_.empty() && identity_ != stream_identity(origin.life_ns());
  if (!position && !has_begun && !continues_ && start_.seq == 0 && since_ns() != 0) {
    auto first = origin.store->first_since(origin.id, since_ns());
    if (!first) return first;
    start = clamped_start(state, first.value());
  }
  identity_ = stream_identity(origin.life_ns());
  created_ns_ = origin.created_ns;
  is_restored_ = origin.restored_ns != 0;
  noted_.reset();
  copied_ = 0;
  if (!position) return start;
  // Before 2.14, an update after a restart gives nats-server's stream a later time of creation. Older messages disprove it.
  const store::StreamState stored = origin.store->state(origin.id).value_or({});
  if (position->identity.empty() && stored.messages > 0 && stored.first_ts_ns == 0)
    return Error{Errc::io, 0, "source", "the disk cannot read the first message of the origin"};
  const int64_t life_ns = is_restored_ || stored.messages == 0
                              ? origin.life_ns()
                              : std::min(origin.life_ns(), stored.first_ts_ns);
  const bool is_same_life =
      position->identity.empty() ? position->origin_ns >= life_ns : position->identity == identity_;
  // Earlier releases have restored streams without giving them a new identity.
  if (is_same_life && position->copied > state.last_seq) is_restored_ = true;
  if (!is_same_life || position->copied > state.last_seq) {
    log_new_life(is_restored_);
    return is_restored_ ? skip_copies(origin, start) : start;
  }
  copied_ = position->copied;
  if (position->next > state.last_seq + 1) return copied_ > 0 ? copied_ + 1 : start;
  return copied_ > 0 || position->start == start_ ? position->next : start;
}

// The first sequence from `next` on of which the stream has no copy. So a restore of both streams repeats nothing.
Result<uint64_t> Source::skip_copies(const StreamSetup& origin, uint64_t next) {
  const store::SubjectFilter filter = origin_.filter();
  auto original = origin.store->next(origin.id, filter, next);
  auto copy = stream_->store->next(stream_->id, {}, 0);
  for (; copy.is_found() && original.is_found();
       copy = stream_->store->next(stream_->id, {}, copy.value().seq + 1)) {
    if (!is_copy_of(copy.value(), original.value())) continue;
    copied_ = original.value().seq;
    next = copied_ + 1;
    original = origin.store->next(origin.id, filter, next);
  }
  if (copy.is_undecided()) return copy.error();
  if (original.is_undecided()) return original.error();
  return next;
}

// For a source without a position: the time from which it copies; 0: all messages. As on nats-server, a stream that has
// lost messages takes only newer ones than its last, because it may have had the others.
int64_t Source::since_ns() const {
  if (!source_.opt_start_time && before_.first_seq <= 1) return 0;
  return std::max(start_.unix_ns, before_.last_ts_ns);
}

Result<RemoteOrigin::Start> Source::begin_remote(bool anew) {
  identity_.clear();
  noted_.reset();
  copied_ = 0;
  RemoteOrigin::Start start{source_.opt_start_seq, source_.opt_start_time};
  if (anew) return start;
  const auto found = find_position();
  if (!found) return found.error();
  const std::optional<Note>& position = found.value();
  if (!position) {
    if (since_ns() > 0) start.time = proto::timestamp_utc(since_ns());
    // Earlier releases have imported an emptied stream without its last time.
    may_repeat_ = before_.last_seq >= std::max<uint64_t>(stream_->config.first_seq, 1) &&
                  before_.last_ts_ns == 0 && stream_->restored_ns == 0 &&
                  start_ == SourceNotes::Start();
    return start;
  }
  copied_ = position->copied;
  start.has_copied = copied_ > 0;
  identity_ = position->identity;
  // Earlier releases have kept the identity only in the copies.
  if (identity_.empty() && copied_ > 0) {
    const auto copy = message_before(*stream_, position->stream_seq + 1);
    if (copy.has_failed()) return copy.error();
    if (copy.is_found() && seq_at_origin(copy.value()) == copied_)
      identity_ = source_identity(source_header_of(copy.value()));
  }
  start.identity = identity_;
  start.last_read = position->last_read;
  // A position that was read from a copy has no time. Then the identity alone is the proof.
  if (start.last_read.message_ns == 0 && copied_ > 0 && !identity_.empty())
    start.last_read.message_ns = INT64_MAX;
  if (copied_ > 0 || (position->start == start_ && position->next > 1)) start.seq = position->next;
  return start;
}

void Source::opened_remote(const RemoteOrigin::Opened& opened) {
  if (std::exchange(identity_, opened.identity) != opened.identity) noted_.reset();
  if (!opened.is_new_stream) return;
  copied_ = 0;
  log_new_life(false);
}

// The first text is nats-server's.
void Source::log_new_life(bool is_restored) const {
  world_.settings.log(Settings::Say::warning,
                      "JetStream source stream \"" + source_.name + "\" for stream '" +
                          world_.settings.account + " > " + stream_->name() +
                          (is_restored ? "' was restored: it is copied again, from the first "
                                         "message of which no copy is left"
                                       : "' was recreated, resetting source state"));
}

void Source::adapt(store::StoredMessage& message) {
  proto::remove_header(message.headers, kStreamSource);
  proto::remove_headers_beginning(message.headers, "Nats-Expected-");
  proto::remove_headers_beginning(message.headers, "Nats-Batch-");
  std::string header = source_header(source_, message.seq, message.subject, identity_);
  if (proto::has_carriage_return(header)) header = proto::with_escaped_returns(header);
  proto::append_header(message.headers, kStreamSource, header);
  origin_.rename(message.subject);
}

CopyOutcome Source::hand_over(Stream& stream, const Copies& copies) const {
  const auto& sources = stream.setup().config.sources;
  if (std::ranges::find(sources, source_) == sources.end()) return {.moved = true};
  const CopyOutcome outcome = stream.source(copies);
  const auto state = stream_->store->state(stream_->id);
  // Before anybody can delete what came.
  if (outcome.taken > 0 && state) {
    const uint64_t copied = copies.messages[outcome.taken - 1].seq;
    notes_.write(key_, {state.value().last_seq, copied + 1, copied, identity_, created_ns_, start_,
                        last_read()});
  }
  return outcome;
}

}  // namespace pipit::js

#include "jetstream/consumer/jobs.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "jetstream/consumer/later.h"
#include "jetstream/consumer/linger_wait.h"

namespace pipit::js {

Jobs::Jobs(std::unique_ptr<Owner> owner, Consumer::World& world, DeliveryState& state)
    : owner_(std::move(owner)), world_(world), state_(state) {
  state_.track_ended();
}

bool Jobs::is_pending(uint64_t seq) const {
  return state_.pending().find(seq) != state_.pending().end();
}

bool Jobs::is_given_up(uint64_t seq) const {
  const auto run = state_.next_given_up(seq);
  return run && run->first == seq;
}

bool Jobs::is_dying(uint64_t seq) const {
  return dying_.find(seq) != nullptr || (terminated_.contains(seq) && is_given_up(seq));
}

bool Jobs::is_delayed(uint64_t seq, uint64_t deliveries) const {
  const auto found = delayed_.find(seq);
  return found != delayed_.end() && found->second == deliveries;
}

// If a crash has lost the record of a delivery, the job is held again.
bool Jobs::may_be_held(uint64_t seq) const {
  if (held() == 0 || is_pending(seq)) return false;
  const auto job = world_.recent().read(world_.stream(), seq);
  return job.is_found() ? keys_->holds(seq, job.value()->subject) : job.has_failed();
}

// A job that was removed from its stream has no retry, so a NAK frees its key, too.
void Jobs::answer_key(const AckPlace& place, AckKind kind) {
  const uint64_t seq = place.stream_seq;
  if (kind == AckKind::unknown) return;
  if ((kind == AckKind::nak || kind == AckKind::progress) && is_pending(seq)) return;
  if (kind == AckKind::progress)
    keys_->linger(seq, later(world_.now(), DeliveryState::wait_after(rules(), place.deliveries)));
  else
    keys_->end(seq);
}

Jobs::Ack Jobs::take_ack(AckSubject& place, const AckWord& word) {
  settle();
  if (place.is_replay) {
    place.stream_seq = replays_.id_of(place.stream_seq, place.ts_ns);
    if (place.stream_seq == 0) return Ack::taken;  // that replay has ended
  }
  const uint64_t seq = place.stream_seq;
  if (is_dying(seq)) return Ack::taken;
  const bool is_replay = replay_of(seq) != nullptr;
  // A late reply to a delivery from before the job failed.
  if (is_replay &&
      (!is_pending(seq) || place.consumer_seq < state_.pending().find(seq)->second.consumer_seq))
    return Ack::ignored;
  if (keys_) answer_key(place, word.kind);
  if (may_be_held(seq)) return Ack::ignored;
  if (is_replay && (word.kind == AckKind::ack || word.kind == AckKind::next)) {
    die(seq, Death::Reason::acknowledged);
    return Ack::taken;
  }
  const bool dies = word.kind == AckKind::term && (is_pending(seq) || is_given_up(seq)) &&
                    die(seq, Death::Reason::terminated, word.rest);
  return dies ? Ack::terminated : Ack::usual;
}

// A record with 0 deliveries erases the entry.
void Jobs::write_delay(std::string& out, uint64_t seq, uint64_t deliveries) {
  out += kDelayRecord;
  put_varint(out, seq);
  put_varint(out, deliveries);
}

void Jobs::delay(uint64_t seq) {
  const uint64_t deliveries = state_.deliveries(seq);
  delayed_[seq] = deliveries;
  write_delay(changes_, seq, deliveries);
}

void Jobs::settle() {
  for (const DeliveryState::Ended& job : state_.take_ended()) {
    const bool was_in_work = job.at && !is_delayed(job.seq, job.deliveries);
    if (delayed_.erase(job.seq) != 0) write_delay(changes_, job.seq, 0);
    if (!dying_.empty() && !is_given_up(job.seq)) dying_.erase(job.seq);
    replays_.erase(job.seq);
    if (!keys_) continue;
    // A worker's reply frees the key. So if the job still occupies its key, its message was removed.
    if (was_in_work)
      keys_->linger(job.seq, later(job.at, DeliveryState::wait_after(rules(), job.deliveries)));
    else
      keys_->end(job.seq);
  }
}

Instant Jobs::run(bool goes_on) {
  if (!goes_on) loaded_.clear();
  settle();
  if (!dying_.empty() || !terminated_.empty() || backlog() > 0 || !refusal_.empty()) tend_letters();
  const Instant next = sending_ || dying_.empty() || !has_receiver() ? Instant() : retry_at_;
  if (!keys_) return next;
  Instant lingers_until = keys_->first_linger();
  if (lingers_until)
    lingers_until = Instant(world_.peer_time().deadline_ns(linger_wait(rules(), lingers_until)));
  return earlier(earlier(next, lingers_until), keys_->has_invalid() ? recount_at_ : Instant());
}

bool Jobs::stores_expectation() const {
  return expects_receiver_ &&
         (!has_receiver() || streams_.receiver->config.storage == StorageKind::memory);
}

bool Jobs::is_empty() const {
  return dying_.empty() && terminated_.empty() && replays_.all().empty() && delayed_.empty() &&
         !stores_expectation() && held() == 0 && !(keys_ && keys_->first_linger());
}

std::string Jobs::take_changes() {
  settle();
  std::string records = std::exchange(changes_, {});
  dying_.take_changes(records);
  terminated_.take_changes(records);
  replays_.take_changes(records);
  if (keys_) keys_->take_changes(records);
  return records;
}

size_t Jobs::memory_bytes() const {
  constexpr size_t kBytesOfDelay = 64;
  return sizeof(Jobs) + dying_.memory_bytes() + terminated_.memory_bytes() +
         Replays::kBytesOfEach * replays_.all().size() + kBytesOfDelay * delayed_.size() +
         (keys_ ? keys_->memory_bytes() : 0) + (loaded_.empty() ? 0 : loaded_bytes_);
}

}  // namespace pipit::js

// This part of Jobs stores and restores the whole state, applies settings, and builds reports.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/config/job_keys.h"
#include "jetstream/consumer/jobs.h"
#include "jetstream/consumer/rewind.h"

namespace pipit::js {

void Jobs::restore(std::string_view records, int64_t ahead_ns) {
  for (VarintReader reader(records); !reader.at_end();) {
    const char kind = reader.take();
    if (kind == PendingDeadLetters::kRecord) {
      dying_.apply(reader);
    } else if (kind == kReceiverRecord) {
      expects_receiver_ = reader.number() != 0;
    } else if (kind == kRewindRecord) {
      const uint64_t position = reader.number();
      if (keys_) keys_->roll_back(position);
    } else if (kind == kDelayRecord) {
      const uint64_t seq = reader.number();
      delayed_[seq] = reader.number();
    } else if (!replays_.apply(kind, reader) && !terminated_.apply(kind, reader) &&
               !(keys_ && keys_->apply(kind, reader, ahead_ns))) {
      break;
    }
  }
  std::erase_if(delayed_, [this](const auto& each) { return !is_pending(each.first); });
  // Damage may have truncated the stream, whose sequences are then reused for other jobs.
  terminated_.drop_above(state_.delivered().stream);
  for (const auto& [id, replay] : replays_.all()) {
    if (!is_pending(id)) continue;
    state_.mark_replay(id);
    replays_.deliver(id);
  }
  for (const Death& death : dying_.first(SIZE_MAX)) {
    state_.park(death.seq);
    dying_.mark(death.seq, replay_of(death.seq) != nullptr, is_pending(death.seq));
    if (!is_pending(death.seq) && !is_given_up(death.seq)) dying_.erase(death.seq);
  }
  // Jobs are parked only while there is a dead-letter stream. Earlier releases stored no other sign
  // of one.
  if (parked() > 0) expects_receiver_ = true;
  if (held() == 0) return;
  const StreamSetup& stream = world_.stream();
  if (const auto now = stream.store->committed(stream.id, store::Patience::wait)) {
    keys_->roll_back(now.value().last_seq);
    keys_->invalidate(now.value().first_seq);
  }
}

void Jobs::write_expectation(std::string& out) const {
  out += kReceiverRecord;
  put_varint(out, stores_expectation() ? 1 : 0);
}

std::string Jobs::encode() const {
  std::string records;
  dying_.encode(records);
  replays_.encode(records);
  terminated_.encode(records);
  for (const auto& [seq, deliveries] : delayed_) write_delay(records, seq, deliveries);
  if (stores_expectation()) write_expectation(records);
  if (keys_) keys_->encode(records);
  return records;
}

// A backup cannot represent a terminated job. It lists the job as pending, so a worker terminates it again.
DeliveryState Jobs::plain_state() const {
  DeliveryState copy = state_.plain(keys_ ? keys_->first_held() : 0);
  if (dying_.empty() && terminated_.empty()) return copy;
  DeliveryState::Values values = copy.values();
  SequencePair& floor = values.ack_floor;
  for (auto& [seq, times] : values.redelivered) {
    const Death* const death = dying_.find(seq);
    if (!is_given_up(seq) || !(death != nullptr ? death->reason == Death::Reason::terminated
                                                : terminated_.contains(seq)))
      continue;
    if (seq <= floor.stream) floor = {0, seq - 1};
    values.pending[seq] = {floor.consumer + 1};
    times = 0;
  }
  copy.set_values(values);
  return copy;
}

bool Jobs::set_keys(const std::optional<KeyTokens>& tokens) {
  if (keys_ ? tokens == keys_->tokens() : !tokens) return false;
  unknown_.clear();
  keys_.reset();
  if (!tokens) return true;
  keys_.emplace(*tokens, world_.clock());
  for (const auto& [seq, pending] : state_.pending()) unknown_.push_back(seq);
  return true;
}

std::vector<std::pair<uint64_t, int64_t>> Jobs::running_delays() const {
  std::vector<std::pair<uint64_t, int64_t>> delays;
  const Instant now = world_.now();
  for (const auto& [seq, deliveries] : delayed_) {
    const auto found = state_.pending().find(seq);
    if (found == state_.pending().end() || found->second.queued != 0 ||
        deliveries != state_.deliveries(seq))
      continue;
    delays.emplace_back(seq, std::max(state_.due_at(rules(), seq, found->second), now) - now);
  }
  return delays;
}

void Jobs::reset() {
  abandon();
  dying_ = {};
  terminated_ = {};
  replays_ = {};
  delayed_.clear();
  loaded_.clear();
  unknown_.clear();
  if (keys_) keys_.emplace(KeyTokens(keys_->tokens()), world_.clock());
}

bool Jobs::lacks_receiver() const {
  return !has_receiver() && (expects_receiver_ || !dying_.empty() || !terminated_.empty());
}

std::shared_ptr<const JobFigures> Jobs::figures() const {
  if (!has_receiver() && !keys_ && is_empty() && nak_delays_of(rules()).empty()) return nullptr;
  const auto figures = std::make_shared<JobFigures>();
  if (has_receiver()) {
    figures->receiver = streams_.receiver->name();
    figures->refusal = why_no_letters(*streams_.receiver, world_.stream());
    if (figures->refusal.empty()) figures->refusal = refusal_;
    figures->first_dying = dying_.first_job();
    if (const auto run = state_.next_given_up(0))
      if (figures->first_dying == 0 || run->first < figures->first_dying)
        figures->first_dying = run->first;
  }
  figures->lacks_receiver = lacks_receiver();
  figures->dying = parked() - dying_.deletions() + backlog();
  figures->replaying = replays_.all().size();
  figures->max_deliver_letters = max_deliver_letters_;
  figures->terminated_letters = terminated_letters_;
  figures->letter_ns = world_.clock().date_of(letter_at_);
  if (keys_) keys_->describe(*figures);
  figures->blocker.seq = shown(figures->blocker.seq);
  return figures;
}

// given_up() includes jobs that were terminated at their first delivery, and so never redelivered.
uint64_t Jobs::redelivered() const {
  return rules().max_deliver == 1 ? 0 : state_.redelivered() - state_.given_up_after(1);
}

void Jobs::correct(ConsumerReport& report) const {
  SequencePair& floor = report.ack_floor;
  if (held() > 0) floor.stream = std::min(floor.stream, keys_->first_held() - 1);
  // A reset continues after the floor, so jobs below it would never get a dead letter.
  if (const uint64_t waiting = lacks_receiver() ? state_.given_up() : backlog(); waiting > 0) {
    const uint64_t delivered = report.delivered.consumer;
    floor.stream = std::min(floor.stream, state_.next_given_up(0)->first - 1);
    floor.consumer = std::min(floor.consumer, delivered - std::min(delivered, waiting));
  }
  report.ack_pending += backlog();
  report.given_up -= backlog();
  report.redelivered = redelivered();
  report.lasts += undelivered();
}

void Jobs::correct(ConsumerStats& stats) const {
  stats.ack_pending += backlog();
  if (has_receiver()) stats.given_up = {};
  stats.redelivered = redelivered();
  stats.lasts += undelivered();
}

}  // namespace pipit::js

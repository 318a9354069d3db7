#include "server/parts/mqtt/send_window.h"

#include <algorithm>
#include <string>
#include <utility>

#include "pipit/result.h"
#include "server/buffers/outbound.h"
#include "server/parts/mqtt/own_copy.h"

namespace pipit::mqtt {
namespace {

DueMessage due_of(const Sending& sending, bool copies) {
  return {copies ? own_copy(sending.message) : HeldMessage{sending.message, sending.slab.share()},
          {sending.subscription_ids.begin(), sending.subscription_ids.end()},
          sending.stream_seq,
          sending.packet_id,
          sending.qos,
          sending.retain,
          sending.duplicate,
          sending.is_state,
          sending.sender,
          false,
          sending.copy_of_seq,
          sending.subscribed_ns,
          sending.group.empty() ? nullptr : std::make_unique<std::string>(sending.group)};
}

}  // namespace

DueMessage copy_to_keep(const Sending& sending) {
  // A small message shares its slab with many others, which the limit for pending bytes does not count.
  const bool is_small = sending.message.body().size() <= kInlinePayloadMax;
  return due_of(sending,
                sending.is_imported || (!sending.is_state && sending.copy_of_seq == 0 && is_small));
}

DueMessage copy_to_repeat(const Sending& sending, uint16_t packet_id) {
  DueMessage copy = due_of(sending, !sending.is_state);
  copy.packet_id = packet_id;
  copy.duplicate = true;
  return copy;
}

Sending sending_of(const DueMessage& due) {
  Sending sending{due.held.message,     due.held.slab,  due.qos,       due.retain,
                  due.subscription_ids, due.stream_seq, due.packet_id, due.duplicate,
                  due.is_state,         false,          due.sender};
  sending.copy_of_seq = due.copy_of_seq;
  sending.subscribed_ns = due.subscribed_ns;
  if (due.group != nullptr) sending.group = *due.group;
  return sending;
}

// Each of the two ranges of packet ids has to suffice for the whole window.
bool SendWindow::resize(uint32_t max_ack_pending, uint32_t max_qos2_pending) {
  const auto most =
      static_cast<uint16_t>(std::clamp<uint32_t>(max_ack_pending, 1, kLastQueuedId - 2));
  const uint16_t before = std::exchange(size_, std::min(receive_maximum_, most));
  const uint16_t qos2_before = std::exchange(
      qos2_size_, static_cast<uint16_t>(std::min<uint32_t>(max_qos2_pending, UINT16_MAX)));
  return size_ > before || qos2_size_ > qos2_before;
}

size_t SendWindow::room() const {
  const size_t used = flights_.size() + (waiting_ == nullptr ? 0 : waiting_->messages.size());
  return used >= size_ ? 0 : size_ - used;
}

// Only a live QoS 0 message may overtake waiting messages. It never overtakes one from its own
// sender, or a retained message, which may be an older value.
bool SendWindow::may_overtake(const Sending& sending) const {
  return sending.qos == 0 && !sending.is_from_queue() && !sending.is_state &&
         waiting_->states == 0 && !waiting_->of_senders.contains(sending.sender);
}

bool SendWindow::has_room(uint8_t qos, uint16_t queued_id, Releases releases) const {
  return flights_.size() < size_ && copied_bytes_ < max_copied_bytes_ &&
         (qos != 2 || qos2_flights_ < qos2_size_) &&
         (queued_id == 0 || !is_in_use(queued_id, releases));
}

bool SendWindow::is_in_use(uint16_t packet_id, Releases releases) const {
  return std::ranges::find(flights_, packet_id, &InflightMessage::packet_id) != flights_.end() ||
         std::ranges::find(releases, packet_id, &Release::packet_id) != releases.end();
}

void SendWindow::keep(DueMessage due) {
  if (waiting_ == nullptr) waiting_ = std::make_unique<Waiting>();
  waiting_->bytes += due.weight();
  waiting_->states += due.is_state;
  if (due.sender != kNoSender) ++waiting_->of_senders[due.sender];
  waiting_->messages.push_back(std::move(due));
}

DueMessage SendWindow::pop() {
  PIPIT_ASSERT(has_waiting());
  DueMessage next = std::move(waiting_->messages.front());
  waiting_->messages.pop_front();
  waiting_->bytes -= next.weight();
  if (next.sender != kNoSender && --waiting_->of_senders[next.sender] == 0)
    waiting_->of_senders.erase(next.sender);
  waiting_->states -= next.is_state;
  if (waiting_->messages.empty()) waiting_.reset();
  return next;
}

uint16_t SendWindow::next_packet_id(uint64_t stream_seq, Releases releases) {
  if (stream_seq != 0) return packet_id_of(stream_seq);
  // A client that acknowledges faster than the disk writes can exhaust the packet ids. In that
  // case, reuse an id whose exchange it has completed.
  for (uint32_t tries = 0;; ++tries) {
    if (++last_packet_id_ == 0) last_packet_id_ = kLastQueuedId + 1;
    if (!is_in_use(last_packet_id_, tries < kLastQueuedId ? releases : Releases()))
      return last_packet_id_;
  }
}

void SendWindow::skip_packet_ids(int64_t now_ns) {
  last_packet_id_ = static_cast<uint16_t>(kLastQueuedId + now_ns % (kLastQueuedId - 1));
}

InflightMessage* SendWindow::find(uint16_t packet_id) {
  const auto found = std::ranges::find(flights_, packet_id, &InflightMessage::packet_id);
  return found == flights_.end() ? nullptr : &*found;
}

const InflightMessage* SendWindow::find_queued(uint64_t stream_seq) const {
  const auto found = std::ranges::find(flights_, stream_seq, &InflightMessage::stream_seq);
  return found == flights_.end() ? nullptr : &*found;
}

std::optional<InflightMessage> SendWindow::remove(uint16_t packet_id) {
  const auto found = std::ranges::find(flights_, packet_id, &InflightMessage::packet_id);
  if (found == flights_.end()) return std::nullopt;
  note_answer(*found);
  const InflightMessage flight = *found;
  flights_.erase(found);
  qos2_flights_ -= flight.qos == 2;
  return flight;
}

void SendWindow::note_answer(InflightMessage& flight) {
  silent_ticks_ = flight.ticks = 0;
  for (InflightMessage* earlier = flights_.data(); earlier != &flight; ++earlier)
    earlier->is_passed = true;
  if (!std::exchange(flight.has_copy, false)) return;
  const auto copy = std::ranges::find(copies_, flight.packet_id, &DueMessage::packet_id);
  copied_bytes_ -= copy->weight();
  copies_.erase(copy);
}

void SendWindow::keep_copy(const Sending& sending) {
  DueMessage& copy = copies_.emplace_back(copy_to_keep(sending));
  copy.packet_id = flights_.back().packet_id;
  copy.duplicate = flights_.back().has_copy = true;
  copied_bytes_ += copy.weight();
}

void SendWindow::drop_messages() {
  waiting_.reset();
  copies_.clear();
  copied_bytes_ = 0;
  for (InflightMessage& flight : flights_) flight.has_copy = false;
}

std::vector<DueMessage> SendWindow::take_shares() {
  std::vector<DueMessage> shares;
  for (DueMessage& copy : copies_)
    if (copy.group != nullptr && copy.qos == 1) shares.push_back(std::move(copy));
  if (waiting_ != nullptr)
    for (DueMessage& due : waiting_->messages)
      if (due.group != nullptr) shares.push_back(std::move(due));
  drop_messages();
  return shares;
}

// The first tick may come right after a message was sent, so one more than kTicksPerAckWait has to pass.
void SendWindow::tick(const Repeat& repeat) {
  if (silent_ticks_ < kTicksPerAckWait) ++silent_ticks_;
  for (InflightMessage& flight : flights_)
    if (flight.ticks <= kTicksPerAckWait) ++flight.ticks;
  auto next_copy = copies_.begin();
  for (InflightMessage& flight : flights_) {
    const DueMessage* const copy = flight.has_copy ? &*next_copy++ : nullptr;
    if (flight.ticks <= kTicksPerAckWait || !is_missed(flight) ||
        (copy == nullptr && !flight.received))
      continue;
    flight.ticks = 0;
    flight.is_passed = false;
    if (!repeat(flight, copy)) return;
  }
}

void SendWindow::leave_to(Session& session) {
  // Otherwise a client that subscribes on each connection would pile up retained messages that it never reads.
  constexpr size_t kMostDue = 1024;
  for (const InflightMessage& flight : flights_)
    if (flight.stream_seq != 0 && flight.qos == 2 && !flight.received)
      session.make_unfinished().unanswered.push_back(flight);
  const std::unique_ptr<Waiting> waiting = std::move(waiting_);
  drop_messages();
  if (waiting == nullptr) return;
  for (DueMessage& due : waiting->messages) {
    if (due.stream_seq != 0 && due.qos == 2 && due.duplicate)
      session.make_unfinished().unanswered.push_back({due.stream_seq, queued_id_of(due), 2});
    if (due.stream_seq != 0 || due.is_unsent_copy() || due.qos == 0 ||
        (session.make_unfinished().due.size() >= kMostDue && !due.duplicate))
      continue;
    if (!due.is_state) due.held = own_copy(due.held.message);
    session.make_unfinished().due.push_back(std::move(due));
  }
}

}  // namespace pipit::mqtt

#include "server/parts/mqtt/peers/queue_receiver.h"

#include <algorithm>
#include <utility>

#include "protocol/leaf/peer_frame.h"
#include "protocol/short_hash.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/broker/mqtt_subjects.h"
#include "server/broker/reactor.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/own_copy.h"
#include "server/parts/mqtt/peers/peer_session.h"
#include "server/parts/mqtt/service.h"

namespace pipit::mqtt {
namespace {

constexpr size_t kMessagesOfBatch = 1024;

}  // namespace

QueueReceiver::QueueReceiver(std::shared_ptr<const PeerLink> link)
    : link_(std::move(link)),
      via_{sender_of(link_->channel->info()), link_->channel->info().leads_to_hub,
           link_->channel->info().cluster},
      charge_(link_->realm.connected_owner(), MemoryKind::mqtt) {}

void QueueReceiver::receive(PeerFrame& frame) {
  if (is_closed_) return;
  if (frame.kind == kOpenFrame) {
    doubt_through_ = numbers_in(frame.control)[0];
    owes_position_ = true;
  } else if (frame.kind == kDataFrame) {
    take(frame);
  } else {
    return;
  }
  advance();
}

// A write in progress still ends, so that its position is saved.
void QueueReceiver::on_close() {
  is_closed_ = true;
  waiting_.clear();
}

void QueueReceiver::take(const PeerFrame& frame) {
  if (bytes_ > 4 * kLargestWindow + 2 * to_size(link_->reactor.settings().options.max_payload)) {
    on_close();
    return link_->channel->close("the other server has sent more MQTT messages than its window");
  }
  if (waiting_.empty() || waiting_.back().messages.size() >= kMessagesOfBatch)
    waiting_.emplace_back();
  Batch& batch = waiting_.back();
  ++batch.frames;
  for (const PeerFrame::Carried& carried : frame.messages) {
    const auto [seq, ts_ns, left_ms] = numbers_in(carried.note);
    const QueuePosition before = std::exchange(batch.last, QueuePosition{seq, ts_ns});
    const proto::Message& message = carried.held.message;
    if (carried.is_refused || message.subject.starts_with(kMqttSubjects) ||
        qos_in(message.headers()).value_or(0) == 0)
      continue;
    Arrived& arrived = batch.messages.emplace_back(copy_of(message, batch.last, left_ms));
    arrived.before = before;
    batch.has_qos2 = batch.has_qos2 || !arrived.id.empty();
    batch.bytes += weight_of(arrived.held);
    bytes_ += weight_of(arrived.held);
  }
  charge_.set(bytes_);
}

QueueReceiver::Arrived QueueReceiver::copy_of(const proto::Message& message, QueuePosition position,
                                              uint64_t left_ms) const {
  constexpr uint64_t kLongestMs = uint64_t{UINT32_MAX} * 1000;
  std::string headers(message.headers());
  if (headers != plain_headers(1)) remove_local_marks(headers);
  via_.mark(headers);
  if (left_ms != 0)
    limit_expiry(headers, unix_time_ms() + static_cast<int64_t>(std::min(left_ms, kLongestMs)));
  Arrived arrived{own_copy(message.subject, message.reply, headers, message.body()), {}, position};
  if (qos_in(headers) != 2) return arrived;
  // The links of a peer without a name have different senders, but must make the same id.
  const bool is_named = !link_->channel->info().server.empty();
  arrived.id = "link-" + (is_named ? text_of_sender(via_.sender) : std::string()) + "-" +
               std::to_string(position.seq) + "-" + std::to_string(position.ts_ns);
  arrived.live_id = LiveIds::key_of(via_.sender, message);
  arrived.is_in_doubt = position.seq <= doubt_through_;
  return arrived;
}

std::string QueueReceiver::position_key() const {
  return link_->name().empty() ? std::string() : proto::short_hash(peer_session_id(link_->name()));
}

void QueueReceiver::advance() {
  if (is_closed_ || current_ || (waiting_.empty() && !owes_position_)) return;
  PeerQueues& queues = link_->realm.peer_queues();
  // Without JetStream, the sessions that the messages are for may be on the disk. A twin may be about to get the position.
  const PeerQueues::State state = queues.state();
  if (state == PeerQueues::State::unknown || state == PeerQueues::State::no_jetstream ||
      link_->awaits_probe)
    return;
  if (waiting_.empty()) {
    owes_position_ = false;
    const std::string text =
        queues.position(position_key()).text() + ' ' + std::to_string(queues.window());
    return link_->channel->send(kFromFrame, proto::PeerFrameWriter(text).take());
  }
  current_ = std::move(waiting_.front());
  waiting_.pop_front();
  at_once_ = 2 * kMessagesOfBatch;
  if (state == PeerQueues::State::unused) current_->messages.clear();
  const std::string key = position_key();
  for (Arrived& each : current_->messages) each.is_done = queues.has_beyond(key, each.position);
  skip_live();
}

// A live copy replaces the queued one only if its write succeeds.
void QueueReceiver::skip_live() {
  SessionCopier* const copier = link_->realm.upkeep().copier();
  const auto has_arrived = [copier](const Arrived& each) {
    return copier->live_ids().has_arrived(each.live_id);
  };
  if (copier == nullptr || std::ranges::none_of(current_->messages, has_arrived))
    return skip_stored();
  const auto skip = [self = shared_from_this()] {
    if (self->is_closed_) return;
    if (const SessionCopier* const now = self->link_->realm.upkeep().copier())
      for (Arrived& each : self->current_->messages)
        each.is_done = each.is_done || now->live_ids().is_stored(each.live_id);
    self->skip_stored();
  };
  copier->after_copies([home = &link_->reactor, skip] { home->mailbox().post(skip); });
}

// The duplicate window of the queues is not enough, because the server may have been down for longer.
void QueueReceiver::skip_stored() {
  if (is_closed_) return;
  if (!link_->realm.queues().is_kept() ||
      std::ranges::none_of(current_->messages, &Arrived::is_in_doubt))
    return write_in_turn();
  // Only the worker uses the messages meanwhile.
  const auto look = [self = shared_from_this()](const HasQueuedId& has_id) {
    for (Arrived& each : self->current_->messages)
      if (each.is_in_doubt && has_id(each.held.message.headers(), each.id, 0)) each.is_done = true;
  };
  look_at_queued_ids(link_->reactor.broker(), link_->realm.account(), look,
                     [self = shared_from_this()](const std::string& fault) {
                       if (self->is_closed_) return;
                       fault.empty() ? self->write_in_turn() : self->retry_soon();
                     });
}

void QueueReceiver::write_in_turn() {
  remove_stored();
  if (current_->messages.empty()) return confirm();
  if (is_closed_) return end_handover();
  link_->realm.peer_queues().await_turn([self = shared_from_this()] { self->write(); });
}

void QueueReceiver::write() {
  if (is_closed_) return end_handover();
  MqttAccount& realm = link_->realm;
  JsApiClient& api = realm.api(link_->reactor);
  // Unmarked live messages that the peer has sent earlier keep their place.
  if (SessionCopier* const copier = realm.upkeep().copier()) copier->flush();
  if (current_->has_qos2 && handover_ == 0) handover_ = realm.records().handovers().begin();
  const size_t count = std::min(at_once_, current_->messages.size());
  realm.peer_queues().begin_writes(count);
  const auto left = std::make_shared<size_t>(count);
  for (size_t i = 0; i < count; ++i) {
    Arrived& arrived = current_->messages[i];
    const auto publish = std::make_shared<StoredPublish>();
    publish->held = {arrived.held.message, arrived.held.slab.share()};
    publish->subject = arrived.held.message.subject;
    publish->from = via_.sender;
    publish->id = arrived.id;
    publish->qos = arrived.id.empty() ? 1 : 2;
    publish->to_queues = true;
    publish->gives_up = [] { return true; };
    publish->done = [self = shared_from_this(), &api, &arrived, left,
                     count](const Result<void>& result) {
      const proto::Message& message = arrived.held.message;
      arrived.is_done = result.ok() || is_unacceptable(result, message);
      if (arrived.is_done && !result.ok())
        self->link_->realm.records().dropped().add(message.subject, result.error());
      if (--*left == 0) api.later([self, count] { self->finish_write(count); });
    };
    realm.records().store(api, publish);
  }
  link_->reactor.mailbox().publish();
}

void QueueReceiver::finish_write(size_t count) {
  link_->realm.peer_queues().end_writes(count);
  const auto first = current_->messages.begin();
  if (!std::all_of(first, first + static_cast<std::ptrdiff_t>(count),
                   [](const Arrived& each) { return each.is_done; }))
    return retry_soon();
  at_once_ = std::min(2 * at_once_, 2 * kMessagesOfBatch);
  write_in_turn();
}

void QueueReceiver::retry_soon() {
  remove_stored();
  // A full store regains space only if queues can delete messages.
  end_handover();
  // A retry begins with one message, so that smaller ones do not overtake it.
  at_once_ = 1;
  if (is_closed_) return;
  link_->realm.api(link_->reactor).in_a_second([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->skip_stored();
  });
}

// The position follows each write, because the link may break before the rest of the batch finds room.
void QueueReceiver::remove_stored() {
  std::vector<Arrived>& messages = current_->messages;
  if (const std::string key = position_key(); !key.empty()) {
    PeerQueues& queues = link_->realm.peer_queues();
    const auto due = std::ranges::find(messages, false, &Arrived::is_done);
    queues.set_position(key, due == messages.end() ? current_->last : due->before);
    is_position_unsaved_ |= current_->has_qos2 && due != messages.begin();
    for (auto each = due; each != messages.end(); ++each)
      if (each->is_done) queues.add_beyond(key, each->position);
  }
  std::erase_if(messages, [](const Arrived& each) { return each.is_done; });
}

void QueueReceiver::confirm() {
  const Batch done = *std::exchange(current_, std::nullopt);
  bytes_ -= done.bytes;
  charge_.set(bytes_);
  end_handover();
  const auto answer = [channel = link_->channel,
                       text = std::to_string(done.frames) + ' ' +
                              std::to_string(link_->realm.peer_queues().window())] {
    channel->send(kDoneFrame, proto::PeerFrameWriter(text).take());
  };
  // A frame also stands for the messages that have come live without a mark.
  SessionCopier* const copier = link_->realm.upkeep().copier();
  copier == nullptr ? answer() : copier->after_copies(answer);
  advance();
}

void QueueReceiver::end_handover() {
  const auto end = [&handovers = link_->realm.records().handovers(),
                    number = std::exchange(handover_, 0)] {
    if (number != 0) handovers.end(number);
  };
  if (!std::exchange(is_position_unsaved_, false)) return end();
  link_->realm.peer_queues().save_position(position_key(), end);
}

}  // namespace pipit::mqtt

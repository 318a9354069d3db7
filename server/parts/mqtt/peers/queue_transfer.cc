#include "server/parts/mqtt/peers/queue_transfer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "protocol/header_edit.h"
#include "protocol/mqtt/message_id.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/service.h"

namespace pipit::mqtt {

QueueTransfer::QueueTransfer(std::shared_ptr<const PeerLink> link, std::shared_ptr<LiveMarks> marks,
                             std::function<void()> on_lost)
    : link_(std::move(link)),
      marks_(std::move(marks)),
      on_lost_(std::move(on_lost)),
      own_(sender_of(link_->channel->info())) {}

template <class Task>
auto QueueTransfer::while_current(Task task) {
  return [weak = weak_from_this(), run = run_, due = std::move(task)](const auto&... args) {
    if (const auto self = weak.lock(); self != nullptr && self->run_ == run) due(args...);
  };
}

QueueReader* QueueTransfer::reader() const {
  return stage_ == Stage::reads ? static_cast<QueueReader*>(link_->reactor.find(reader_)) : nullptr;
}

void QueueTransfer::resume(const std::string& queue, const std::vector<std::string>& patterns) {
  if (queue != queue_) stop();
  queue_ = queue;
  is_paused_ = false;
  if (stage_ == Stage::stopped) stage_ = Stage::due;
  if (marks_->set(patterns)) {
    sent_live_through_ = UINT64_MAX;
    bound_sent_live(++changes_);
  }
  advance();
}

// The publisher of such a message may not have queued it yet, or may be waiting to try that again.
void QueueTransfer::bound_sent_live(uint64_t change) {
  if (change != changes_) return;
  JsApiClient& api = link_->realm.api(link_->reactor);
  if (link_->realm.records().is_retrying())
    return api.in_a_second(while_current([this, change] { bound_sent_live(change); }));
  const auto bound = while_current([this, change](const QueueStats& look) {
    if (change != changes_) return;
    sent_live_through_ = look.last_seq;
    if (look.last_seq == 0) marks_->forget_sent_live();
  });
  api.after_publishes(
      while_current([this, &api, bound] { link_->realm.queues().look(api, {}, bound); }));
}

void QueueTransfer::stop() {
  if (QueueReader* const open = reader()) open->close(proto::CloseReason::client_closed);
  stage_ = Stage::stopped;
  ++run_;
  is_held_ = false;
  sent_live_through_ = 0;
  marks_->forget_sent_live();
  // The peer still confirms these frames, but their sequences may mean nothing in the next queue.
  for (Sent& sent : in_flight_) sent.seqs.clear();
}

void QueueTransfer::lose() {
  stop();
  // A stopping server ends its pulls before its links. The queue stays, so live messages must keep their marks.
  if (!link_->reactor.refusal().is_for_all) on_lost_();
}

void QueueTransfer::advance() {
  if (stage_ == Stage::due && in_flight_.empty() && !awaits_answer_) ask_for_position();
  if (stage_ == Stage::reads && !is_paused_) read();
  link_->reactor.mailbox().publish();
}

void QueueTransfer::ask_for_position() {
  stage_ = Stage::looks;
  last_seq_ = confirmed_seq_ = 0;
  link_->realm.queues().look(
      link_->realm.api(link_->reactor), {}, while_current([this](const QueueStats& look) {
        stage_ = Stage::awaits_position;
        awaits_answer_ = true;
        link_->channel->send(kOpenFrame,
                             proto::PeerFrameWriter(std::to_string(look.last_seq)).take());
      }));
}

void QueueTransfer::receive(const PeerFrame& frame) {
  if (frame.kind == kDoneFrame) {
    const auto numbers = numbers_in(frame.control);
    peer_window_ = to_size(std::min<uint64_t>(numbers[1], kLargestWindow));
    take_confirmation(numbers[0]);
    return advance();
  }
  if (frame.kind != kFromFrame) return;
  awaits_answer_ = false;
  if (stage_ != Stage::awaits_position) return advance();
  const auto numbers = numbers_in(frame.control);
  peer_window_ = to_size(std::min<uint64_t>(numbers[2], kLargestWindow));
  stage_ = Stage::rewinds;
  if (numbers[0] == 0) return rewind();
  // After a restore, or in a clone, the position may be one of another history.
  const auto check =
      [this, at = QueuePosition{numbers[0], numbers[1]}](const std::optional<int64_t>& ts_ns) {
        if (!ts_ns) return lose();
        if (*ts_ns != 0 && static_cast<uint64_t>(*ts_ns) == at.ts_ns) confirmed_seq_ = at.seq;
        rewind();
      };
  find_queued_time(link_->reactor.broker(), link_->realm.account(), numbers[0],
                   while_current(check));
}

// The queue sends nothing between this query and the first request, because earlier readers have closed.
void QueueTransfer::rewind() {
  JsApiClient& api = link_->realm.api(link_->reactor);
  link_->realm.queues().look(api, {queue_}, while_current([this, &api](const QueueStats& look) {
                               const QueueState* const queue = look.find(queue_);
                               if (queue == nullptr) return lose();
                               link_->realm.queues().rewind(api, *queue);
                               reader_ =
                                   QueueReader::open(link_->reactor, link_->realm.account(), queue_,
                                                     while_current([this] { advance(); }))
                                       .origin();
                               stage_ = Stage::reads;
                               advance();
                             }));
}

void QueueTransfer::read() {
  QueueReader* const open = reader();
  if (open == nullptr || open->closing()) return;  // the server stops
  if (open->has_failed()) return lose();
  if (is_held_) return;
  JsApiClient& api = link_->realm.api(link_->reactor);
  std::vector<QueueReader::Queued> messages = open->take();
  if (sent_live_through_ != 0 && !messages.empty()) {
    // LiveMarks has to see a marked message before it is asked for its queued copy. One round publishes it, and one delivers it.
    is_held_ = true;
    const auto release = while_current(
        [this, held = std::make_shared<std::vector<QueueReader::Queued>>(std::move(messages))] {
          is_held_ = false;
          send(*held);
          advance();
        });
    return api.after_publishes([&api, release] { api.after_publishes(release); });
  }
  send(messages);
  if (const size_t most = window(); in_flight_bytes_ <= most / 4 * 3)
    open->ask(api, most - in_flight_bytes_);
}

void QueueTransfer::send(const std::vector<QueueReader::Queued>& messages) {
  proto::PeerFrameWriter frame;
  std::vector<uint64_t> in_frame, skipped;
  const auto send_frame = [&] {
    const size_t bytes = frame.size() + kWindowBytesOfMessage * in_frame.size();
    in_flight_.push_back({std::exchange(in_frame, {}), bytes});
    in_flight_bytes_ += bytes;
    link_->channel->send(kDataFrame, std::exchange(frame, proto::PeerFrameWriter()).take());
  };
  for (const QueueReader::Queued& queued : messages) {
    // The queue repeats a message after ack_wait.
    if (queued.seq > confirmed_seq_ && queued.seq <= last_seq_) continue;
    last_seq_ = std::max(last_seq_, queued.seq);
    (queued.seq > confirmed_seq_ && add(queued, frame) ? in_frame : skipped).push_back(queued.seq);
    if (frame.is_full()) send_frame();
  }
  if (!in_frame.empty()) send_frame();
  acknowledge(std::move(skipped));
}

bool QueueTransfer::add(const QueueReader::Queued& queued, proto::PeerFrameWriter& frame) {
  // As for a device, the server's own delay does not count against an expiry.
  constexpr int64_t kGraceMs = 1000;
  const proto::Message& message = queued.held.message;
  const PeerChannel& channel = *link_->channel;
  if (!crosses_by_queue(message.headers(), channel.info(), own_) ||
      !channel.may_send(message.subject))
    return false;
  // The confirmation of the frame shows that the peer has stored the live copy.
  if (was_sent_live(queued)) return true;
  std::string headers(message.headers());
  remove_local_marks(headers);
  proto::remove_header(headers, "Nats-Msg-Id");
  const std::string reply = restore_headers(headers);
  std::string note = QueuePosition{queued.seq, static_cast<uint64_t>(queued.ts_ns)}.text();
  // The clocks of the two servers may differ.
  if (const std::optional<int64_t> expiry_ms = take_expiry(headers)) {
    const int64_t left_ms = *expiry_ms - unix_time_ms();
    if (left_ms <= -kGraceMs) return false;
    note += ' ' + std::to_string(std::max<int64_t>(left_ms, 1));
  }
  const auto fits = [&] { return channel.fits(headers, headers.size() + message.body().size()); };
  // The link removes the id from the live copy for the same reason.
  if (!fits()) proto::remove_header(headers, proto::mqtt::kIdHeader);
  if (fits() && frame.add(message.subject, reply, headers, message.body(), note)) return true;
  link_->realm.upkeep().count_dropped();
  link_->realm.peer_queues().dropped().add(
      message.subject, Error{Errc::invalid_argument, 0, "mqtt",
                             "it exceeds the max_payload of the " + channel.info().name +
                                 ", or its topic is too long"});
  return false;
}

bool QueueTransfer::was_sent_live(const QueueReader::Queued& queued) {
  if (sent_live_through_ == 0) return false;
  if (queued.seq <= sent_live_through_) return marks_->was_sent_live(queued.held.message);
  sent_live_through_ = 0;
  marks_->forget_sent_live();
  return false;
}

void QueueTransfer::take_confirmation(uint64_t frames) {
  (void)window();
  std::vector<uint64_t> seqs;
  for (; frames > 0 && !in_flight_.empty(); --frames, in_flight_.pop_front()) {
    const Sent& sent = in_flight_.front();
    seqs.insert(seqs.end(), sent.seqs.begin(), sent.seqs.end());
    in_flight_bytes_ -= sent.bytes;
    confirmed_now_ += sent.bytes;
  }
  if (!seqs.empty()) confirmed_seq_ = seqs.back();
  acknowledge(std::move(seqs));
}

void QueueTransfer::acknowledge(std::vector<uint64_t> seqs) {
  if (seqs.empty()) return;
  MqttAccount& realm = link_->realm;
  JsApiClient& api = realm.api(link_->reactor);
  realm.records().after_handovers(api, [&realm, &api, queue = queue_, due = std::move(seqs)] {
    for (const uint64_t seq : due) realm.queues().acknowledge(api, queue, seq);
    api.reactor().mailbox().publish();
  });
}

size_t QueueTransfer::window() {
  const int64_t now = link_->reactor.now_ns() / kNsPerSecond;
  if (const int64_t before = std::exchange(second_, now); before != now) {
    confirmed_before_ = now == before + 1 ? confirmed_now_ : 0;
    confirmed_now_ = 0;
  }
  return std::max(kLeastWindow, std::min({confirmed_before_ + confirmed_now_, peer_window_,
                                          link_->realm.peer_queues().window()}));
}

}  // namespace pipit::mqtt

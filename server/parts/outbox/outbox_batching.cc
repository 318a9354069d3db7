// This part of Outbox puts messages into fast batches, and handles the hub's answers to them.
#include <algorithm>
#include <string>
#include <utility>

#include "protocol/jetstream/pub_ack_text.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/stream_records.h"
#include "server/parts/leaf/remotes/outbound_leaf_link.h"
#include "server/parts/outbox/hub_lookup.h"
#include "server/parts/outbox/outbox.h"

namespace pipit {
namespace {

// How long batches are suspended after a refusal by the stream itself, or by a second stream with the same subjects.
constexpr int64_t kBatchRetryNs = 10 * kNsPerSecond, kSecondStreamRetryNs = 600 * kNsPerSecond;
// A backlog causes a warning when it has lacked batches for this time.
constexpr int64_t kSlowBacklogNs = 3 * kNsPerSecond;
// How often the outbox then lists the streams again. A hub that has never answered costs a timeout each time.
constexpr int64_t kRelistNs = 10 * kNsPerSecond, kRelistSilentHubNs = 120 * kNsPerSecond;
// Answers within a batch lack the hub's sequence, at which the search of a shared subject begins. So the outbox asks for it.
constexpr uint64_t kMessagesPerSequenceQuery = 1024;

}  // namespace

// Subscribes to the answers only while the link permits them, because a hub may close a link for a forbidden subscription.
void Outbox::follow_batch_answers() {
  const std::string pattern = answer_inbox_ + std::string(OutboxBatches::kReplyPattern);
  if (batch_answers_) client_->close_subscription(std::exchange(batch_answers_, nullptr));
  if (client_ && link_ != nullptr && options_.ordered &&
      link_->hears(answer_inbox_ + "1.1.fail.1.1.$FI"))
    batch_answers_ = listen(pattern, &Outbox::on_batch_answer);
  streams_.set_hears_batches(batch_answers_ != nullptr);
  batches_.clear();
}

// Returns the end of the message's reply subject; empty: the message is sent alone, outside a batch.
std::string Outbox::add_to_batch(const Entry& entry) {
  const int64_t now = home_.now_ns();
  const bool commits = !window_.turn_continues(unread_ > 0);
  if (window_.on_way() == 0) {
    // After a failure, a single message finds out whether the hub stores messages again.
    if (std::exchange(has_batch_failed_, false) || !answers_come_) return {};
    const std::string& subject = entry.message.subject;
    batch_subject_ = subject;
    batches_.select(streams_.number_of(subject), streams_.batch_mark(subject), now);
    if (commits && !batches_.has_begun()) return {};
  }
  if (commits) window_.hold();
  return batches_.add(entry.message.seq, entry.attempt + 1, commits, now);
}

void Outbox::on_batch_answer(const MessageView& message) {
  using Kind = js::BatchProgress::Kind;
  const auto position = batches_.position_in(message.subject.substr(answer_inbox_.size()));
  if (stopped_ || link_ == nullptr || !position) return;
  pump_soon();
  const auto [kind, count] = js::scan_batch_progress(message.payload);
  if (kind == Kind::ack) return confirm_batch(count);
  if (kind == Kind::gap) return cut_batch(count);
  const js::PubAckText receipt = js::scan_pub_ack(message.payload);
  if (!receipt.stream.empty() && !receipt.error &&
      !is_from_hub(batch_subject_, nullptr, receipt, message))
    return;
  const std::string replier = ReplyFilter::stream_of(receipt, message.payload);
  if (kind == Kind::end) {
    streams_.set_last_seq(streams_.number_by_name(replier), receipt.seq);
    confirm_batch(count);
    return cut_batch(count);
  }
  OutboxBatches::Sent* const sent = batches_.find(*position);
  if (sent != nullptr && message.status() == "503") return cut_batch(*position - 1);
  if (sent == nullptr || (receipt.stream.empty() && kind != Kind::error)) return;
  if (!receipt.error && receipt.seq == 0) return;
  const OutboxWindow::Answer answer{
      .seq = sent->seq,
      .attempt = sent->attempt,
      .stream = receipt.stream.empty() ? batches_.stream() : streams_.number_by_name(replier)};
  if (receipt.error) {
    sent->is_refused = true;
    return on_batch_refusal(answer, to_error(*receipt.error, "outbox"));
  }
  // A stream behind an import, or on an older server beyond the hub, has stored the message as a plain publish.
  fail_batch();
  streams_.suspend_batches(answer.stream, home_.now_ns() + kBatchRetryNs);
  on_stored(answer);
}

// The hub has stored the first `count` messages of the batch.
void Outbox::confirm_batch(uint64_t count) {
  const int64_t sent_ns = window_.oldest_ns();
  stored_.clear();
  while (const auto sent = batches_.confirm_next(count)) {
    OutboxMessage message;
    if (sent->is_refused || !window_.take(sent->seq, true, message)) continue;
    check_mapping(message.subject, batches_.stream(), 0);
    if (sent->position % kMessagesPerSequenceQuery == 0)
      lookup_->get_last_seq(message.subject, [this, stream = batches_.stream(),
                                              subject = message.subject](uint64_t seq) {
        // An acknowledgement for another subject may have overtaken this answer.
        if (seq > streams_.last_seq(subject)) streams_.set_last_seq(stream, seq);
      });
    stored_.push_back(std::move(message));
  }
  finish_stored(sent_ns);
}

// The hub stores no message of the batch after the first `count`, so these are sent again without a lookup.
void Outbox::cut_batch(uint64_t count) {
  for (const OutboxBatches::Sent& sent : batches_.unconfirmed()) {
    if (sent.position <= count) continue;
    fail_batch();
    window_.refused_now({.seq = sent.seq, .attempt = sent.attempt});
  }
}

// Returns true at the first failure of a batch. Each failure wastes all messages in flight, so fewer are sent next time.
bool Outbox::fail_batch() {
  if (!batches_.fail()) return false;
  has_batch_failed_ = true;
  window_.hold();
  max_in_flight_ = std::max(std::min(max_in_flight_, window_.on_way_bytes()) / 2, kMinInFlight);
  return true;
}

void Outbox::on_batch_refusal(const OutboxWindow::Answer& answer, const Error& error) {
  const Entry* const entry = window_.find(answer.seq);
  if (entry == nullptr || entry->attempt != answer.attempt) return;
  const bool is_first = fail_batch();
  const std::string& subject = entry->message.subject;
  if (answer.stream != batches_.stream()) {
    streams_.learn(subject, answer.stream);
    // Either the list is out of date, or a second stream has refused what the listed one has stored.
    if (streams_.listed(subject) != nullptr) {
      if (entry->state != Entry::State::sent) return;
      streams_.suspend_batches(batches_.stream(), home_.now_ns() + kSecondStreamRetryNs);
      return window_.doubt();
    }
  }
  const js::JsErr code{error.api_error};
  if (code == js::JsErr::batch_disabled || code == js::JsErr::batch_too_many) {
    streams_.suspend_batches(answer.stream, home_.now_ns() + kBatchRetryNs);
    if (code == js::JsErr::batch_disabled && is_first) wants_list_ = true;
  } else if (is_first && code != js::JsErr::batch_unknown_id) {
    return on_refusal(answer, error);
  }
  window_.refused_now(answer);
}

// Warns while the lack of batches holds up a backlog, and looks whether the hub's operator has allowed them.
void Outbox::check_backlog() {
  const int64_t now = home_.now_ns();
  if (link_ == nullptr || !status_.fault.empty() || !window_.lacks_batches(now)) {
    slow_since_ns_ = 0;
    return set_warning(Warning::slow_backlog, {});
  }
  if (slow_since_ns_ == 0) slow_since_ns_ = now;
  if (now - slow_since_ns_ < kSlowBacklogNs || lookup_->is_running()) return;
  std::string text =
      "its backlog drains slowly without fast batches: every stream of the hub that stores these "
      "subjects needs "
      "allow_batched, also in importing accounts, and room for another open batch";
  if (!lookup_->hub_lists() || !streams_.was_set())
    text += ". The hub also has to list these streams for the remote's user, by STREAM.LIST";
  if (!batch_answers_)
    text += ". The remote's user also needs the permission to subscribe to _INBOX.>";
  set_warning(Warning::slow_backlog, text + ". Otherwise set `ordered: false`");
  const bool is_silent = !streams_.was_set() || lookup_->is_api_absent();
  if (lookup_->hub_lists() &&
      now - lookup_->begun_ns() > (is_silent ? kRelistSilentHubNs : kRelistNs))
    wants_list_ = true;
}

}  // namespace pipit

// SUBACK, and the retained messages that follow it: see RetainedSearch.
#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "protocol/errors.h"
#include "protocol/subject.h"
#include "protocol/to_size.h"
#include "server/broker/backpressure/slow_consumer.h"
#include "server/broker/reactor.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/mqtt_connection.h"
#include "server/parts/mqtt/orphaned_shares.h"
#include "server/parts/mqtt/retained/retained_search.h"
#include "server/parts/mqtt/service.h"

namespace pipit::mqtt {
namespace {

// Counts of subjects that a search looks at. A short search ends while its packet is handled. The longer ones of a reactor
// take turns, and share kLooksPerTurn.
constexpr size_t kLooksAtOnce = 16, kLooksPerTurn = 1024;
constexpr size_t kLooksOfAStep = 16;      // the cost of a step's socket write
constexpr size_t kBytesOfSentAhead = 96;  // an entry without its subject

}  // namespace

void MqttConnection::begin_search() {
  size_t looks = kLooksAtOnce + search_->parts.size();
  if (continue_search(looks)) return;
  pauses().pause(Pause::mqtt_retained);
  std::vector<Origin>& line = service_.searchers(reactor_.index());
  if (line.empty()) search_in_next_turn(reactor_, line);
  line.push_back(origin());
}

// Exactly one such task is pending while `line` is not empty.
void MqttConnection::search_in_next_turn(Reactor& reactor, std::vector<Origin>& line) {
  reactor.mailbox().post([&reactor, &line] {
    for (size_t looks = kLooksPerTurn; looks > 0 && !line.empty();) {
      // Remove the connection from the queue only afterwards. Otherwise its next SUBSCRIBE could
      // find the queue empty, and post a second task.
      const Origin first = line.front();
      if (auto* const client = static_cast<MqttConnection*>(reactor.find(first))) {
        if (client->continue_search(looks))
          client->pauses().resume(Pause::mqtt_retained);
        else
          line.push_back(first);
      }
      line.erase(line.begin());
      looks -= std::min(looks, kLooksOfAStep);
    }
    if (!line.empty()) search_in_next_turn(reactor, line);
  });
}

bool MqttConnection::continue_search(size_t& looks) {
  RetainedSearch& search = *search_;
  const size_t all = search.parts.size();
  while (search.searched < all && looks > 0) {
    RetainedSearch::Part& part = search.parts[search.searched];
    const size_t had = part.found.size();
    if (mqtt_account_->retained().find_some(part.pattern, search.next_subject, looks, part.found))
      ++search.searched;
    if (queue_ != nullptr) search.bytes += (part.found.size() - had) * sizeof(RetainedRef);
  }
  const bool is_complete = search.searched == all;
  if (is_complete || queue_ == nullptr) {
    if (!search.suback.empty()) send(std::exchange(search.suback, {}));
    for (size_t i = std::exchange(search.sent, search.searched); i <= search.searched && i < all;
         ++i) {
      RetainedSearch::Part& part = search.parts[i];
      looks -= std::min(looks, part.found.size());
      send_found(part.filter, std::exchange(part.found, {}));
    }
  }
  if (is_complete) {
    release_live();
    search_.reset();
  }
  count_buffers();
  return is_complete;
}

void MqttConnection::send_found(const std::string& filter, std::vector<RetainedRef> found) {
  for (RetainedRef& retained : found) {
    // The client may already have received the newer message.
    if (retained->is_outdated.load(std::memory_order_relaxed)) {
      const std::vector<RetainedRef> now =
          mqtt_account_->retained().find(retained->held.message.subject);
      if (now.empty()) continue;
      retained = now.front();
    }
    const std::string_view subject = retained->held.message.subject;
    const auto ahead = search_->sent_ahead.find(subject);
    if (!search_->held_subjects.contains(subject) &&
        (ahead == search_->sent_ahead.end() || ahead->second != retained))
      send_retained(filter, *retained);
  }
}

void MqttConnection::send_retained(const std::string& filter, const RetainedMessage& retained) {
  // A reload may have removed the subscription since the search began.
  const SubscriptionRecord* const sub = subscriptions_.find(filter);
  if (sub == nullptr || closing_) return;
  const Granted granted = filters_.of(*sub);
  const Options& options = reactor_.settings().options;
  const proto::Message& message = retained.held.message;
  if (granted.leading_wildcard && message.subject.front() == '$') return;
  if (const PermissionSet* const rights = rights_.get();
      rights != nullptr && (!rights->may_receive(message.subject, {}) ||
                            rights->hides_inbox(message.subject, sub->subject(), {})))
    return;
  Sending sending{message, retained.held.slab, std::min(granted.qos, retained.qos), true};
  if (sending.qos == 2 && options.mqtt.reject_qos2_publish)
    return log_refusal("a retained message with QoS 2 is not sent, because of reject_qos2_publish",
                       LogLevel::warning);
  if (granted.id != 0) sending.subscription_ids = {&granted.id, 1};
  sending.is_state = true;
  sending.subscribed_ns = search_->subscribed_ns;
  send_in_order(sending);
  // A client may subscribe again and again without reading.
  if (pending_bytes() > to_size(options.max_pending))
    close_slow_consumer(*this, proto::CloseReason::slow_consumer_pending);
}

void MqttConnection::send_retained_before(const proto::Message& live) {
  RetainedSearch& search = *search_;
  // A message with RETAIN has replaced the old value already.
  if (search.sent == search.parts.size() || is_marked_retained(live.headers()) ||
      proto::has_wildcard(live.subject))
    return;
  const std::vector<RetainedRef> now = mqtt_account_->retained().find(live.subject);
  if (now.empty()) return;
  const auto [ahead, is_new] = search.sent_ahead.try_emplace(std::string(live.subject));
  if (std::exchange(ahead->second, now.front()) == now.front()) return;
  if (is_new) search.bytes += kBytesOfSentAhead + live.subject.size();
  // Without a session, the search has sent all that it has passed.
  const bool is_passed = queue_ == nullptr && live.subject < search.next_subject;
  for (size_t i = search.sent + is_passed; i < search.parts.size(); ++i)
    if (proto::matches(search.parts[i].pattern, live.subject))
      send_retained(search.parts[i].filter, *now.front());
}

bool MqttConnection::hold_live(const Sending& sending) {
  RetainedSearch& search = *search_;
  // Sacrifice the order between topics instead of disconnecting a client that is still reading.
  if (search.holds_live && search.bytes > bytes_ahead()) {
    release_live();
    send_retained_before(sending.message);
  }
  if (!search.holds_live) return closing_;
  search.held.push_back(copy_to_keep(sending));
  search.bytes += search.held.back().weight();
  if (is_marked_retained(sending.message.headers()))
    search.held_subjects.emplace(sending.message.subject);
  return true;
}

void MqttConnection::release_live() {
  RetainedSearch& search = *search_;
  search.holds_live = false;
  search.bytes = 0;
  search.held_subjects.clear();
  for (DueMessage& due : std::exchange(search.held, {})) {
    Sending sending = sending_of(due);
    sending.is_fresh = true;
    send_retained_before(sending.message);
    if (!closing_)
      send_or_wait(sending);
    else if (due.group != nullptr)
      window_.keep(std::move(due));
  }
  if (closing_ && queue_ == nullptr) pass_on_window(*this);
}

}  // namespace pipit::mqtt

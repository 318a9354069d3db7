// How an ordered Consumption gets its consumers.
//
// Like the official clients, it puts the consumer's name and filter into the request subject; if
// that is denied, it omits both. It prefers a pull consumer, which bounds memory and reports the
// end of the data at once. It falls back to a push consumer if the user may not pull, because the
// official clients' watches do not need that permission.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/header_edit.h"
#include "protocol/jetstream/stream_identity.h"
#include "protocol/json_writer.h"
#include "protocol/subject.h"
#include "server/client/client_home.h"
#include "server/client/consumption.h"
#include "server/client/jetstream_calls.h"
#include "server/client/js_api/stream_records.h"
#include "server/client/priority_scope.h"
#include "server/crypto/identity.h"
#include "transport/platform/clock.h"

namespace pipit {
namespace {

constexpr const char* kReadOrdered = "JetStream::read_ordered";
constexpr std::string_view kFlowControlPrefix = "$JS.FC.";
// A heartbeat is also the only sign that a push consumer has delivered everything, so a listing waits for it.
constexpr int64_t kPushHeartbeatNs = 2'000'000'000;
// A server pushes up to 32 MiB before it waits for the client. There has to be room for that, and for other consumers.
constexpr size_t kRoomForPushes = size_t{64} << 20;

StoredTime local_time() { return StoredTime(std::chrono::nanoseconds(net::unix_clock_ns())); }

// These two placeholder requests represent their kind in permission checks and hints.
js::api::Request any_pull(std::string_view stream) { return js::api::pull(stream, "any", {}); }
js::api::Request any_named_creation(std::string_view stream, std::string_view filter = {}) {
  return js::api::create_consumer({stream, "any", filter});
}

bool delivers_last(DeliverFrom deliver) {
  return deliver == DeliverFrom::last || deliver == DeliverFrom::last_per_subject;
}

Result<Consumption::Order> reading_order(const JsApi& api, std::string_view stream,
                                         ReadOptions options, Client::OnMessage on_message) {
  PIPIT_TRY(check_name("stream", stream, kReadOrdered));
  PIPIT_TRY(check_filters(api, options.filter_subjects, kReadOrdered));
  for (const std::string& filter : options.filter_subjects)
    if (!proto::is_valid_subject(filter))
      return Error{Errc::invalid_argument, 0, kReadOrdered,
                   naming_subject("invalid filter subject", filter)};
  // The server requires a filter for this policy.
  if (options.filter_subjects.empty() && options.deliver == DeliverFrom::last_per_subject)
    options.filter_subjects = {">"};
  Consumption::Order order{api, std::string(stream)};
  order.on_message = std::move(on_message);
  order.on_end = std::move(options.on_end);
  order.ordered = {.filter_subjects = std::move(options.filter_subjects),
                   .deliver = options.deliver,
                   .start_seq = options.start_seq,
                   .start_time = options.start_time,
                   .headers_only = options.headers_only};
  order.ordered->deliver = deliver_of(*order.ordered);
  return order;
}

}  // namespace

Result<Subscription> JetStream::read_ordered(
    std::string_view stream, ReadOptions options,
    Callback<void(const MessageView&)> on_message) const noexcept {
  auto order = reading_order(*this, stream, std::move(options), std::move(on_message));
  if (!order.ok()) return order.take_error();
  return Consumption::begin_and_wait(link_, std::move(order).value(), timeout_, kReadOrdered);
}
Result<void> JetStream::read_ordered(std::string_view stream, ReadOptions options,
                                     Callback<void(const MessageView&)> on_message,
                                     OnResult<Subscription> on_begun) const noexcept {
  auto order = reading_order(*this, stream, std::move(options), std::move(on_message));
  if (!order.ok()) return order.take_error();
  return Consumption::begin_then(*link_, std::move(order).value(), timeout_, std::move(on_begun),
                                 kReadOrdered);
}

Result<void> Consumption::check_right_to_create(const Order& order, const char* where) {
  if (check_right(order.api, js::api::create_consumer({order.stream}), where).ok()) return {};
  return check_right(order.api, any_named_creation(order.stream, filter_in_subject(*order.ordered)),
                     where);
}

void Consumption::prepare_ordered() {
  const JsApi& api = order_.api;
  id_ = make_unique_id();
  is_named_ = !is_avoided(api, any_named_creation(order_.stream));
  pushes_ = is_avoided(api, any_pull(order_.stream)) ||
            !check_right(api, any_pull(order_.stream), kCall).ok();
  config_.durable = false;
  config_.ack = AckPolicy::none;
  config_.more = R"("mem_storage":true,"num_replicas":1)";
  if (config_.deliver != DeliverFrom::now) return;
  // The consumer is created slightly later, and must also deliver the messages stored in between.
  config_.deliver = DeliverFrom::time;
  config_.start_time = local_time();
}

void Consumption::find_stream() {
  if (!is_live() || !link_.is_connected()) return;
  const auto sent =
      send(js::api::stream_info(order_.stream), std::to_string(round_) + std::string(kAboutStream));
  if (!sent.ok() && sent.error().code == Errc::denied)
    return create_consumer();  // stream info is optional
  if (!sent.ok()) return not_sent(sent.error());
  // This saves a round trip, unless the consumer is to begin at the stream's end.
  if (!began_ && ahead_ == Ahead::no && order_.api.is_distant() &&
      order_.ordered->deliver != DeliverFrom::now) {
    ahead_ = Ahead::undescribed;
    create_consumer();
  }
}

void Consumption::stream_found(const MessageView& message) {
  if (!consumer_.empty()) return;
  const auto found = read_answer(message, read_stream_info);
  if (!found.ok()) return not_created(found.error());
  // Without a leader any replica may respond, even a stale one. look_after() retries.
  if (is_leaderless(message.payload)) return;
  const StreamInfo& stream = found.value();
  const StoredSpan stored = stream.messages > 0 ? read_stored_span(message.payload) : StoredSpan();
  if (stream_created_ == StoredTime()) {
    if (stream.config.mirror) origin_ = stream.config.mirror->name;
    choose_start(stream, read_answer_time(message.payload, kCall).value());
  } else if (!is_same_stream(stream, stored.first)) {
    return end({Errc::not_found, 0, kCall, "the stream was deleted and created again"});
  }
  stream_created_ = stream.created;
  stored_at_ = std::max(stored_at_, stored.last);
  stream_fits_ = std::cmp_less_equal(stream.bytes, 2 * limits_.max_bytes);
  if (ahead_ != Ahead::undescribed) return create_consumer();
  ahead_ = Ahead::described;
}

// Detects a recreated stream, whose sequences do not show which messages are new.
bool Consumption::is_same_stream(const StreamInfo& stream, StoredTime first_stored) const {
  if (stream.last_seq < stream_seq_) return false;
  // Replicas of one stream may report different creation times, but all precede its messages.
  if (stream.created == stream_created_ || stream.created <= stored_at_) return true;
  // nats-server 2.10 and 2.11 may report the time of a restart. A new stream has no message from before, unless it mirrors one.
  return stream.messages > 0 && first_stored <= stored_at_ &&
         (stream.config.mirror ? stream.config.mirror->name : "") == origin_;
}

void Consumption::choose_start(const StreamInfo& stream, StoredTime server_time) {
  last_seq_ = stream.last_seq;
  // The clock of another machine may differ from ours.
  if (order_.ordered->deliver == DeliverFrom::now && order_.api.is_distant()) {
    if (std::chrono::steady_clock::now() < awaited_until_) {
      config_.deliver = DeliverFrom::sequence;
      config_.start_seq = last_seq_ + 1;
    } else if (server_time != StoredTime()) {
      config_.start_time += server_time - local_time();
    }
  }
  // With one message per subject, `all` is equivalent, and is safe with max_bytes: see
  // consumer_created().
  if (config_.deliver == DeliverFrom::last_per_subject && stream.config.max_msgs_per_subject == 1)
    config_.deliver = DeliverFrom::all;
}

void Consumption::create_consumer() {
  ConsumerConfig config = config_;
  if (stream_seq_ > 0) {
    if (order_.on_resume) order_.on_resume();
    config.deliver = DeliverFrom::sequence;
    config.start_seq = stream_seq_ + 1;
  }
  const std::string name = id_ + '_' + std::to_string(++created_);
  if (is_named_) config.name = name;
  if (pushes_) {
    config.more += R"(,"flow_control":true,"idle_heartbeat":)" + std::to_string(kPushHeartbeatNs) +
                   R"(,"deliver_subject":)";
    proto::JsonWriter(config.more).value(pushed_subject());
  }
  // A harmless probe. If permission is missing, the error arrives before the consumer is created,
  // and so before the program relies on its messages.
  if (!began_ && link_.is_remote() && pushes_ == is_push_chosen_) {
    const std::string probe =
        pushes_ ? std::string(kFlowControlPrefix) + order_.stream + '.' + name + ".0"
                : order_.api.subject(js::api::pull(order_.stream, name, {}));
    (void)link_.publish({.subject = probe}, kCall);
  }
  const js::api::Request request =
      js::api::create_consumer({order_.stream, config.name, filter_in_subject(config),
                                write_consumer_config(config), "create"});
  std::string headers;
  proto::append_header(headers, js::kStreamIdentity, "");  // asks for the identity
  const std::string subject = order_.api.subject(request), reply = inbox_ + std::to_string(round_);
  const auto sent = link_.publish({subject, reply, headers, request.body}, kCall);
  if (sent.ok()) return;
  // Errc::exhausted: the subject is too long.
  if (sent.error().code == Errc::denied || sent.error().code == Errc::exhausted)
    return creation_withheld(sent.error());
  if (ahead_ == Ahead::undescribed) ahead_ = Ahead::described;
  not_sent(sent.error());
}

void Consumption::consumer_created(const MessageView& message, bool is_current) {
  const auto info = read_answer(message, read_consumer_info);
  // A repeated request makes a second consumer.
  if (!is_current || !consumer_.empty()) return info.ok() ? delete_consumer(info->name) : void();
  // An account import may cover only one form of the request.
  if (message.status() == "503" && !began_) return creation_withheld(info.error());
  if (!info.ok()) return not_created(info.error());
  consumer_ = info.value().name;
  if (withheld_) set_avoided(order_.api, any_named_creation(order_.stream), !is_named_);
  withheld_.reset();
  const std::string_view identity = message.header(js::kStreamIdentity).value_or("");
  // Some servers send no identity, and the server may have been replaced since the last answer.
  if (const std::string before = std::exchange(stream_identity_, identity);
      !before.empty() && !identity.empty() && before != identity)
    return end(
        {Errc::not_found, 0, kCall, "the stream was deleted, and restored or created again"});
  // On nats-server, a last_per_subject consumer skips a message that exceeds a request's max_bytes.
  may_skip_ = identity.empty() && info.value().config.deliver == DeliverFrom::last_per_subject;
  backlog_ = first_pending_ = info.value().pending;
  if (ahead_ == Ahead::undescribed) {
    // This response has overtaken the stream info, whose arrival will create another consumer.
    ahead_ = Ahead::described;
    return delete_consumer(std::exchange(consumer_, {}));
  }
  if (!began_ && needs_replacement(info.value())) {
    give_up_requests();
    return create_consumer();
  }
  // The blocking part of a watch ends here. What follows calls the program, and so waits for earlier callbacks.
  const auto state = subscription_.lock();
  const bool had_priority = !order_.of_call && std::exchange(state->has_priority, false);
  if (had_priority && !link_.is_remote()) link_.client->change(*state);
  const bool has_overtaken = had_priority && link_.client->has_queued_callbacks();
  const PriorityScope priority(state->has_priority);
  if (pushes_) subscribe_to_pushes();
  if (!ended_ && !std::exchange(began_, true)) {
    // A later consumer has to deliver each change from here on, not only the last one of a subject.
    if (info.value().pending == 0 && delivers_last(config_.deliver)) {
      config_.deliver = DeliverFrom::sequence;
      config_.start_seq = last_seq_ + 1;
    }
    // on_start comes first, because the program's callbacks may need a lock that a thread in begin_and_wait() holds.
    if (order_.on_start) order_.on_start({});
    beginning_ = Beginning{info.value().pending, last_seq_};
    if (has_overtaken)
      call_later(std::chrono::milliseconds(0), false);
    else
      announce_beginning();
  }
  if (!is_closed()) ask_for_more();
}

void Consumption::announce_beginning() {
  const std::optional<Beginning> beginning = std::exchange(beginning_, std::nullopt);
  if (beginning && order_.on_begin && !ended_ && !is_closed()) order_.on_begin(*beginning);
}

bool Consumption::needs_replacement(const ConsumerInfo& first) {
  // The server may have described the stream later, and last_seq_ must not be beyond the consumer's beginning.
  if (ahead_ == Ahead::described && delivers_last(order_.ordered->deliver) &&
      stored_at_ >= first.created)
    return true;
  // Without a byte limit, a large stream would take a round trip for every few messages.
  constexpr int64_t kFewRequests = 3;
  if (!may_skip_ || pushes_ ||
      std::cmp_less_equal(first.pending, kFewRequests * batch_without_byte_limit()))
    return false;
  if (config_.deliver == DeliverFrom::all) return true;
  pushes_ = is_push_chosen_ =
      link_.is_remote() && !has_changed_delivery_ && link_.limits().max_pending >= kRoomForPushes;
  return pushes_;
}

int64_t Consumption::batch_without_byte_limit() const {
  const int64_t few = config_.headers_only ? kWindow : pull_window(link_.limits());
  if (!stream_fits_ || consumer_seq_ >= first_pending_) return few;
  const uint64_t left = std::min<uint64_t>(first_pending_ - consumer_seq_, INT32_MAX);
  return std::max(few, static_cast<int64_t>(left));
}

void Consumption::refused_ordered(std::string_view subject) {
  const JsApi& api = order_.api;
  if (subject == api.subject(js::api::stream_info(order_.stream))) {  // stream info is optional
    if (!consumer_.empty()) return is_silent() ? recover() : void();
    if (ahead_ != Ahead::undescribed) return create_consumer();
    ahead_ = Ahead::described;
    return;
  }
  const bool has_own_name = subject.find(id_) != subject.npos ||
                            (!consumer_.empty() && subject.find(consumer_) != subject.npos);
  const Error denied{Errc::denied, 0, kCall, proto::err::publish_violation(subject)};
  const std::string unnamed = api.subject(js::api::create_consumer({order_.stream}));
  if (subject.starts_with(unnamed)) {
    if (consumer_.empty() && (is_named_ ? has_own_name : subject == unnamed))
      creation_withheld(denied);
  } else if (has_own_name &&
             subject.starts_with(pushes_ ? std::string(kFlowControlPrefix)
                                         : api.subject(js::api::pull(order_.stream, {}, {})))) {
    delivery_denied(denied);
  }
}

void Consumption::creation_withheld(const Error& error) {
  if (withheld_) return end(withheld_->code == Errc::denied ? *withheld_ : error);
  withheld_ = error;
  is_named_ = !is_named_;
  create_consumer();
}

void Consumption::delivery_denied(const Error& error) {
  if (std::exchange(has_changed_delivery_, true)) return end(error);
  const bool was_pulling = !pushes_;
  set_avoided(order_.api, any_pull(order_.stream), was_pulling);
  is_push_chosen_ = false;
  pushes_ = was_pulling;
  withheld_.reset();
  recover();
}

void Consumption::delete_consumer(const std::string& name) {
  if (!order_.ordered || name.empty()) return;
  (void)ask(
      order_.api, js::api::delete_consumer(order_.stream, name), kGrace,
      [](const Result<MessageView>&) {}, kCall);
}

// While a cluster member is offline, its peers reject new consumers with many different errors.
void Consumption::not_created(const Error& error) {
  // A consumer that this consumption has replaced may still count towards the limit.
  const bool is_in_the_way =
      round_ > 0 && error.api_error == static_cast<uint16_t>(js::JsErr::maximum_consumers_limit);
  const bool may_pass = began_ && order_.api.is_distant() && error.code != Errc::not_found;
  if (!may_pass && !is_in_the_way && !is_temporary(error)) end(error);
}

}  // namespace pipit

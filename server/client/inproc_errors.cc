// How an in-process client reports background errors and blocking callbacks, and which messages it drops in an overload.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/headers.h"
#include "protocol/to_size.h"
#include "server/broker/backpressure/slow_client_remedy.h"
#include "server/broker/backpressure/slow_consumer.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/client/inproc_client.h"

namespace pipit {
namespace {

constexpr size_t kMaxQueuedErrors = 1024;

// False for replies, for the traffic of consumers, and for history and presence, whose messages build on each other.
bool is_plain_message(const SubscriptionState& state, const proto::Message& message) {
  return !state.subject.starts_with("_INBOX.") && !message.reply.starts_with("$JS.") &&
         proto::header_status(message.headers()).empty() &&
         !ServedSubject::of_subscription(state.subject);
}

// True once buffers use three quarters of their memory budget. MemoryGuard closes clients when the budget is exhausted.
bool is_short_of_buffers(Reactor& reactor) {
  const MemoryLedger& ledger = reactor.broker().memory;
  return ledger.excess() + static_cast<int64_t>(ledger.buffer_room() / 4) > 0;
}

}  // namespace

void InprocClient::report_failure(const Error& error) {
  if (error_lines_.admit(reactor_.now_ns()))
    say(LogLevel::error, std::string(error.where) + ": " + error.text);
  queue_error(error);
}

void InprocClient::report_error(std::string_view text) {
  report_failure({Errc::denied, 0, "Client::subscribe", std::string(text)});
}

void InprocClient::queue_error(const Error& error) {
  link_->set_last_error(error);
  if (!link_->has_on_error() && link_->is_of_program && !broker_.options.log)
    stderr_.write(error, reactor_.now_ns());
  // After end() has begun, the client must not become due again.
  if (!link_->has_on_error() || link_->closed()) return;
  if (errors_.size() == kMaxQueuedErrors) errors_.pop_back();
  errors_.push_back(error);
  make_due();
}

void InprocClient::report_close() {
  if (link_->closed() || reason_ == proto::CloseReason::server_shutdown) return;
  const std::string text =
      "the server has closed this client: " + std::string(proto::reason_text(reason_));
  stderr_ = {};                                              // this error belongs to no burst
  if (reason_ == proto::CloseReason::slow_consumer_pending)  // close_slow_consumer() has logged it
    return queue_error({Errc::slow_consumer, 0, "Client", text + "; " + kSlowClientRemedy});
  if (link_->is_of_program) report_failure({Errc::closed, 0, "Client", text});
}

void InprocClient::on_due(uint64_t number) {
  if (completions_.empty() && !slice_.is_over()) return run_completion(number);
  completions_.push_back(number);
  make_due();
}

void InprocClient::run_completion(uint64_t number) {
  const std::string subject = subject_of(number);
  slice_.start();
  complete(number);
  slice_.count();
  measure_callback(subject);
}

void InprocClient::run_notices() {
  slice_.start();
  for (size_t left = errors_.size(); left > 0 && !slice_.is_over(); --left) {
    const Error error = std::move(errors_.front());
    errors_.pop_front();
    link_->call_on_error(error);
    slice_.count();
    measure_callback({});
  }
  while (!completions_.empty() && !slice_.is_over()) {
    const uint64_t number = completions_.front();
    completions_.pop_front();
    run_completion(number);
  }
}

void InprocClient::warn_of_blocking(CallbackSlice::Timed timed, std::string_view subject) {
  if (!link_->is_of_program || !blocking_warnings_.admit(reactor_.now_ns())) return;
  const bool is_one = timed.callbacks == 1;
  std::string line = is_one ? "A callback" : std::to_string(timed.callbacks) + " callbacks";
  line += " blocked the server for " + std::to_string(timed.taken_ns / kNsPerMs) + " ms";
  if (!subject.empty()) line += naming_subject(is_one ? "; subject" : "; last subject", subject);
  say(LogLevel::warning,
      line + "; do slow work on another thread, with subscribe_sync() or JetStream::work()");
}

bool InprocClient::may_drop(const SubscriptionState& state, std::string_view subject) const {
  if (state.own.sync_queue != nullptr) return true;
  // The server's own clients rely on having no gaps.
  if (!link_->is_of_program && !link_->has_on_error()) return false;
  const SlowConsumerRule* const rule = find_rule(link_->identity().options.slow_consumer, subject);
  return rule == nullptr || rule->action != SlowConsumer::disconnect;
}

std::optional<Delivered> InprocClient::judge_overload(SubscriptionState& state,
                                                      const proto::Message& message,
                                                      size_t pending) {
  const size_t most = to_size(reactor_.settings().options.max_pending);
  const bool has_room = pending <= most && !(pending > consumer_pause_limit(reactor_) &&
                                             is_short_of_buffers(reactor_));
  if (has_room || !may_drop(state, message.subject)) {
    const Delivered result = check_pending(*this, pending);
    if (result == Delivered::no && !closing_) note_drop(state);  // by no_fast_producer_stall
    return result;
  }
  // Other messages may use twice max_pending, so that a flood of plain ones does not displace them.
  const bool is_plain = is_plain_message(state, message);
  if (!is_plain && pending / 2 <= most) return Delivered::behind;
  count_dropped(*this, 1);
  note_drop(state);
  return is_plain ? std::nullopt : std::optional(Delivered::no);
}

void InprocClient::note_drop(SubscriptionState& state) {
  count_dropped_for(state);
  if (std::exchange(state.is_dropping, true)) return;
  report_failure({Errc::slow_consumer, 0, "Client::subscribe",
                  naming_subject("the client's callbacks are too slow, so messages are dropped",
                                 state.subject)});
}

}  // namespace pipit

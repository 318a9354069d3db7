#include "server/client/service/service_state.h"

#include <algorithm>
#include <utility>

#include "protocol/errors.h"
#include "server/client/client_home.h"
#include "server/crypto/identity.h"
#include "server/threads/callback_scope.h"
#include "transport/loop.h"

namespace pipit {
namespace {

// A description may repeat a request, and answers to $SRV.STATS have to fit into max_payload.
constexpr size_t kLastServiceErrorMax = 1024;
// The timer of a service that has stopped stays for at most this time.
constexpr std::chrono::minutes kServiceWatchPeriod{10};
// Error::where for errors outside a call of the program.
constexpr const char* kServiceItself = "Service";

Error service_stopped(const char* where) {
  return {Errc::closed, 0, where, "the service is draining or has stopped"};
}

void count_service_error(ServiceCall& call, std::string_view text) {
  EndpointStats& stats = call.endpoint->stats;
  if (!std::exchange(call.failed, true)) ++stats.errors;
  stats.last_error = text.substr(0, kLastServiceErrorMax);
}

void count_service_call(ServiceCall& call) {
  if (std::exchange(call.counted, true)) return;
  ++call.endpoint->stats.requests;
  call.endpoint->stats.processing_time += std::chrono::steady_clock::now() - call.began;
}

}  // namespace

// Only timers of the link own it, so closing the client destroys `on_done`.
struct ServiceState::Drain {
  // [home] Only the first call has an effect.
  void end() {
    if (!on_done) return;
    const auto state = service.lock();
    std::exchange(on_done,
                  nullptr)(state != nullptr ? state->end_drain(where) : service_stopped(where));
  }

  std::weak_ptr<ServiceState> service;
  std::function<void(Result<void>)> on_done;
  const char* where;
  uint64_t timer;  // the number of the timer for the timeout
};

ServiceCall::ServiceCall(std::shared_ptr<ServiceState> of, std::shared_ptr<ServiceEndpoint> to)
    : service(std::move(of)), endpoint(std::move(to)) {}

// Only a request that has outlived its handler can be inherited through fork(), so callbacks skip
// that system call.
ServiceCall::~ServiceCall() {
  if (CallbackScope::here() || !service->link().is_inherited()) service->finish(*this);
}

ServiceState::ServiceState(std::shared_ptr<ClientLink> link, const ServiceConfig& config)
    : link_(std::move(link)),
      identity_{config.name, make_unique_id(), config.version, config.description, config.metadata},
      end_timer_(std::make_shared<SubscriptionState>("", "", nullptr, SubscriptionState::Own{})),
      started_ns_(net::Loop::unix_ns()),
      on_end_(config.on_end) {}

Result<void> ServiceState::start(const char* where) {
  const std::string name = "." + identity_.name;
  for (const auto& [verb, subject] : {std::pair{Verb::ping, "$SRV.PING"},
                                      {Verb::info, "$SRV.INFO"},
                                      {Verb::stats, "$SRV.STATS"}}) {
    const Client::OnMessage answer = [weak = weak_from_this(),
                                      asked = verb](const MessageView& message) {
      if (const auto self = weak.lock()) self->answer_discovery(asked, message);
    };
    for (const std::string& suffix : {std::string(), name, name + "." + identity_.id})
      PIPIT_TRY(subscribe(subject + suffix, {}, answer, nullptr, where));
  }
  return watch_for_end(kServiceWatchPeriod, where);
}

// A link reports its end only to pending calls, so a timer is always pending.
Result<void> ServiceState::watch_for_end(std::chrono::milliseconds delay, const char* where) {
  return link_->call_later(
      end_timer_, delay,
      [weak = weak_from_this()](const Result<MessageView>&) {
        if (const auto self = weak.lock()) self->check_for_end();
      },
      where);
}

void ServiceState::check_for_end() {
  std::unique_lock lock(mutex_);
  Error why{Errc::denied, 0, kServiceItself, proto::err::subscribe_violation(lost_subject_)};
  const bool lost = !lost_subject_.empty();
  if (!on_end_ || (phase_ != Phase::running && !lost)) return;
  lock.unlock();
  if (!lost) {
    auto goes_on = watch_for_end(kServiceWatchPeriod, kServiceItself);
    if (goes_on.ok()) return;
    why = goes_on.take_error();
  }
  lock.lock();
  const auto on_end = std::exchange(on_end_, nullptr);
  lock.unlock();
  if (on_end) on_end(why);
}

Result<void> ServiceState::add_endpoint(ServiceEndpoint endpoint,
                                        std::function<void(ServiceRequest)> handler,
                                        const char* where) {
  const auto added = std::make_shared<ServiceEndpoint>(std::move(endpoint));
  return subscribe(
      added->stats.subject, added->stats.queue_group,
      [weak = weak_from_this(), added, handler = std::move(handler)](const MessageView& message) {
        if (const auto self = weak.lock()) handler(self->accept(message, added));
      },
      added, where);
}

Result<void> ServiceState::subscribe(const std::string& subject, std::string_view queue,
                                     Client::OnMessage on_message,
                                     const std::shared_ptr<ServiceEndpoint>& endpoint,
                                     const char* where) {
  std::unique_lock lock(mutex_);
  if (phase_ != Phase::running) return service_stopped(where);
  lock.unlock();
  SubscriptionState::Own own;
  own.on_removed = [weak = weak_from_this(), subject] {
    if (const auto self = weak.lock()) self->on_removed(subject);
  };
  auto made = link_->subscribe(subject, queue, std::move(on_message), std::move(own));
  if (!made.ok()) {
    Error error = made.take_error();
    error.where = where;
    return error;
  }
  made.value()->retains = true;
  lock.lock();
  if (phase_ == Phase::running) {
    subscriptions_.push_back(made.value());
    if (endpoint != nullptr) endpoints_.push_back(endpoint);
    return {};
  }
  lock.unlock();
  link_->close_subscription(made.value());
  return service_stopped(where);
}

void ServiceState::answer_discovery(Verb verb, const MessageView& message) {
  if (message.reply.empty()) return;
  std::string text;
  if (verb == Verb::ping) {
    text = ping_answer(identity_);
  } else if (verb == Verb::info) {
    text = info_answer(identity_, endpoints());
  } else {
    std::unique_lock lock(mutex_);
    const int64_t started_ns = started_ns_;
    lock.unlock();
    text = stats_answer(identity_, endpoints(), started_ns);
  }
  const auto sent = link_->publish({.subject = message.reply, .bytes = text}, kServiceItself);
  if (sent.ok() || sent.error().code == Errc::closed) return;
  if (sent.error().code != Errc::exhausted) return link_->client->report_failure(sent.error());
  // The answer is larger than max_payload. The sender should not have to wait for its timeout.
  Headers headers;
  (void)headers.add(kServiceErrorHeader, sent.error().text);
  (void)headers.add(kServiceErrorCodeHeader, "500");
  (void)link_->publish({.subject = message.reply, .headers = headers.block()}, kServiceItself);
}

ServiceRequest ServiceState::accept(const MessageView& message,
                                    std::shared_ptr<ServiceEndpoint> endpoint) {
  ServiceRequest request;
  request.message_ = message.retain();
  request.call_ = std::make_unique<ServiceCall>(shared_from_this(), std::move(endpoint));
  link_->reads.open_request();
  const std::lock_guard lock(mutex_);
  ++open_;
  return request;
}

Result<void> ServiceState::respond(ServiceCall& call, const Outgoing& answer,
                                   std::string_view error, const char* where) {
  // Counted first, so that a client that has the answer also finds it in the statistics.
  std::unique_lock lock(mutex_);
  count_service_call(call);
  if (!error.empty()) count_service_error(call, error);
  lock.unlock();
  auto sent = answer.subject.empty()
                  ? Error{Errc::invalid_argument, 0, where, "the message has no reply subject"}
                  : link_->publish(answer, where);
  if (sent.ok()) {
    finish(call);
  } else {
    lock.lock();
    count_service_error(call, sent.error().text);
  }
  return sent;
}

void ServiceState::finish(ServiceCall& call) {
  {
    const std::lock_guard lock(mutex_);
    count_service_call(call);
    if (std::exchange(call.finished, true)) return;
  }
  link_->reads.finish_request();
  close_one();
}

std::vector<ServiceEndpoint> ServiceState::endpoints() const {
  const std::lock_guard lock(mutex_);
  std::vector<ServiceEndpoint> copies;
  copies.reserve(endpoints_.size());
  for (const auto& endpoint : endpoints_) copies.push_back(*endpoint);
  return copies;
}

void ServiceState::reset_stats() {
  const std::lock_guard lock(mutex_);
  started_ns_ = net::Loop::unix_ns();
  for (const auto& endpoint : endpoints_) {
    EndpointStats& stats = endpoint->stats;
    stats.requests = stats.errors = 0;
    stats.last_error.clear();
    stats.processing_time = {};
  }
}

// The work begins on the home thread, where no call can fail because the queue is full.
Result<void> ServiceState::drain(std::chrono::milliseconds timeout,
                                 std::function<void(Result<void>)> on_done, const char* where) {
  const auto drain = std::make_shared<Drain>(
      Drain{weak_from_this(), std::move(on_done), where, link_->next_number()});
  return link_->post(
      [drain, timeout](const Result<void>&) {
        const auto self = drain->service.lock();
        auto begun =
            self != nullptr ? self->begin_drain(drain, timeout) : service_stopped(drain->where);
        if (!begun.ok()) std::exchange(drain->on_done, nullptr)(std::move(begun));
      },
      where, timeout);
}

Result<void> ServiceState::begin_drain(const std::shared_ptr<Drain>& drain,
                                       std::chrono::milliseconds timeout) {
  std::unique_lock lock(mutex_);
  if (phase_ != Phase::running) return service_stopped(drain->where);
  phase_ = Phase::draining;
  drain_ = drain;
  const auto subscriptions = subscriptions_;
  open_ += subscriptions.size();
  lock.unlock();
  PIPIT_TRY(link_->start_timer(
      drain->timer, timeout, [drain](const Error&) { drain->end(); }, drain->where));
  const auto on_drained = [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->close_one();
  };
  for (const auto& subscription : subscriptions)
    if (!link_->drain(subscription, on_drained).ok()) close_one();
  return {};
}

void ServiceState::close_one() {
  {
    const std::lock_guard lock(mutex_);
    if (--open_ > 0 || phase_ != Phase::draining) return;
  }
  notify_drain();
}

void ServiceState::notify_drain() {
  std::unique_lock lock(mutex_);
  const auto drain = std::exchange(drain_, {}).lock();
  lock.unlock();
  if (drain == nullptr) return;
  // If this fails, the timer of begin_drain() ends the drain.
  (void)link_->post(
      [drain, link = link_.get()](const Result<void>&) {
        link->cancel_timer(drain->timer);
        drain->end();
      },
      drain->where);
}

Result<void> ServiceState::end_drain(const char* where) {
  std::unique_lock lock(mutex_);
  const bool stopped_before = phase_ == Phase::stopped || link_->closed();
  const bool complete = open_ == 0;
  lock.unlock();
  unsubscribe();
  if (stopped_before)
    return Error{Errc::closed, 0, where, "the service was stopped during the drain"};
  if (!complete) return Error{Errc::timeout, 0, where, "not all requests were answered in time"};
  return {};
}

// While the service runs, only Client::drain() or a reload removes one of its subscriptions.
// An instance that has lost one to a reload must not go on telling clients that it is complete.
void ServiceState::on_removed(const std::string& subject) {
  std::unique_lock lock(mutex_);
  if (phase_ != Phase::running) return;
  if (std::ranges::any_of(subscriptions_, [](const auto& each) { return each->drains.load(); }))
    return;
  lost_subject_ = subject;
  const bool has_on_end = on_end_ != nullptr;
  lock.unlock();
  unsubscribe();
  if (!has_on_end)
    link_->client->report_failure({Errc::denied, 0, kServiceItself,
                                   "service " + identity_.name + " has stopped: " +
                                       proto::err::subscribe_violation(subject)});
  (void)watch_for_end({}, kServiceItself);
}

// The list stays, so that a later stop() on another thread also waits for a running handler.
void ServiceState::unsubscribe() {
  std::unique_lock lock(mutex_);
  phase_ = Phase::stopped;
  const auto subscriptions = subscriptions_;
  lock.unlock();
  for (const auto& subscription : subscriptions) link_->close_subscription(subscription);
}

void ServiceState::stop() {
  unsubscribe();
  link_->close_subscription(end_timer_);
  notify_drain();
}

void ServiceState::release() {
  stop();
  // These are destroyed without the lock: a callback may own requests of this service.
  std::unique_lock lock(mutex_);
  const auto subscriptions = std::exchange(subscriptions_, {});
  const auto endpoints = std::exchange(endpoints_, {});
  const auto on_end = std::exchange(on_end_, nullptr);
  lock.unlock();
  for (const auto& subscription : subscriptions) link_->destroy_callbacks(*subscription);
}

bool ServiceState::stopped() const {
  const std::lock_guard lock(mutex_);
  return phase_ == Phase::stopped || link_->closed();
}

}  // namespace pipit

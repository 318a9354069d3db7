#include "server/client/remote/remote_client.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/limits.h"
#include "protocol/to_size.h"
#include "server/threads/callback_scope.h"

namespace pipit {
namespace {

using ClientState = ClientStatus::State;

int64_t in_ns(std::chrono::nanoseconds time) { return time.count(); }

}  // namespace

void RemoteClient::run(RemoteSetup& setup, std::shared_ptr<ClientLink> link) {
  const CallbackScope scope;  // also for the destructors of callbacks
  setup.doorbell->settle();
  {
    RemoteClient client(setup, std::move(link));
    setup.loop.set_phases([&client] { client.turn(); }, nullptr);
    setup.loop.set_timer([&client] { client.wakes_ns_ = net::TimerHeap::kNever; });
    setup.loop.run();
    client.end();
  }
  setup.options = {};
  setup.on_done = nullptr;
  setup.doorbell->leave();
}

RemoteClient::RemoteClient(RemoteSetup& setup, std::shared_ptr<ClientLink> link)
    : ClientHome(std::move(link), setup.timers, setup.chunks),
      setup_(setup),
      options_(setup.options),
      shared_(*setup.state),
      pool_(setup.urls, options_),
      reconnector_(setup.loop, setup.timers, options_),
      out_(shared_.slabs()) {
  link_->client = this;
  status_.state = ClientState::reconnecting;
  status_.urls = pool_.shown();
  go_on(0);
}

RemoteClient::~RemoteClient() { setup_.timers.cancel(timer_); }

void RemoteClient::turn() {
  now_ns_ = net::Loop::now_ns();
  Doorbell& doorbell = *setup_.doorbell;
  doorbell.woke();
  if (doorbell.rung()) {
    doorbell.take();
    link_->answer();
  }
  look_after_connection();
  if (!closing_) {
    take_calls();
    refuse_publishes();
    run_callbacks();
  }
  setup_.timers.run(now_ns_);
  run_reports();
  if (!closing_ && link_->closed()) begin_close();
  if (closing_ && has_closed()) {
    setup_.loop.do_not_sleep(true);
    return setup_.loop.stop();
  }
  if (api_window_.has_next()) send_waiting_requests(false);
  advance_fences();
  send();
  prepare_sleep();
}

bool RemoteClient::send() {
  if (connection_ == nullptr || !connection_->send()) return false;
  shared_.count_unsent(out_);
  link_->made_room();
  return true;
}

void RemoteClient::send_now() {
  while (send() && connection_->can_send()) continue;
}

void RemoteClient::prepare_sleep() {
  const int64_t due_ns = setup_.timers.next_deadline_ns();
  const bool has_work =
      (!inbox_.empty() && !closing_) || !reports_.empty() || due_ns <= now_ns_ + 1 ||
      (link_->closed() && !closing_) ||
      (connection_ != nullptr && (connection_->failure() || connection_->can_send()));
  const bool busy = has_work || !setup_.doorbell->prepare_sleep();
  setup_.loop.do_not_sleep(busy);
  // An early timer costs one turn, which is cheaper than rearming it for each request.
  if (busy || due_ns >= wakes_ns_) return;
  wakes_ns_ = due_ns;
  setup_.loop.arm_timer(std::max<int64_t>(due_ns - net::Loop::now_ns() + kNsPerMs - 1, 0) /
                        kNsPerMs);
}

void RemoteClient::look_after_connection() {
  if (connection_ == nullptr) {
    auto result = closing_ ? std::nullopt : reconnector_.take_result();
    if (!result) return;
    if (!result->ok()) return on_attempt_failed(result->take_error());
    begin_login(result->value());
  }
  if (const std::optional<Error> failure = connection_->failure()) {
    const bool was_connected = is_connected();
    connection_.reset();
    setup_.timers.cancel(timer_);
    if (!was_connected) reconnector_.skip_address();
    was_connected ? on_lost(*failure) : on_attempt_failed(*failure);
  }
}

void RemoteClient::begin_login(const Greeted& greeted) {
  // Replies of JetStream may be larger than any max_payload, which is 64 MiB at most in practice.
  const size_t max_message =
      std::max(options_.max_pending, ConnectOptions().max_pending) + net::SlabPool::kStandard;
  Dialed& dialed = *greeted.dialed;
  with_tls_ = dialed.session != nullptr;
  ServerConnection::Events& events = *this;
  connection_ = std::make_unique<ServerConnection>(
      dialed.into_stream(setup_.loop, setup_.tls_scratch), std::move(dialed.info), events, out_,
      shared_.slabs(), max_message);
  setup_.timers.arm(timer_, after(in_ns(options_.timeout)));
  connection_->log_in(greeted.connect);
}

void RemoteClient::on_timer() {
  if (!is_connected())
    return connection_->fail(Errc::timeout, "timed out waiting for the server to accept the login");
  if (closing_) return check_progress();
  connection_->check_life(options_.max_pings_out);
  shared_.slabs().free_spares();
  setup_.timers.arm(timer_, after(in_ns(options_.ping_interval)));
}

void RemoteClient::check_progress() {
  constexpr int kChecksPerTimeout = 16;
  const uint64_t delivered = connection_->bytes_delivered();
  if (std::exchange(delivered_, delivered) != delivered) quiet_checks_ = 0;
  if (quiet_checks_++ == kChecksPerTimeout)
    return connection_->fail(Errc::timeout, "the server has stopped reading");
  setup_.timers.arm(timer_, after(in_ns(options_.timeout) / kChecksPerTimeout));
}

void RemoteClient::on_login() {
  connected_ns_ = net::Loop::now_ns();
  setup_.timers.arm(timer_, after(in_ns(options_.ping_interval)));
  last_ping_ = 0;
  link_->hints.clear();
  pool_.on_connected(with_tls_);
  renew_subscriptions();
  status_.state = ClientState::connected;
  status_.url = pool_.current().shown();
  if (std::exchange(has_connected_, true)) ++status_.reconnects;
  take_info();
  if (setup_.on_done)
    hand_over();
  else
    report_status();
}

void RemoteClient::on_info() {
  const bool was_lame = status_.lame_duck;
  take_info();
  if (status_.lame_duck && !was_lame) report_status();
}

void RemoteClient::take_info() {
  const proto::LeafInfo& info = connection_->info();
  pool_.on_announced(info.client_urls);
  setup_.limits->headers = info.headers;
  status_.max_payload =
      info.max_payload > 0 ? std::min(info.max_payload, proto::kMaxSize) : proto::kMaxSize;
  setup_.limits->max_payload = status_.max_payload;
  status_.id = info.client_id;
  status_.server_id = info.server_id;
  status_.server_name = info.server_name;
  status_.server_version = info.version;
  status_.lame_duck = info.lame_duck;
  status_.urls = pool_.shown();
  shared_.set_status(status_);
}

void RemoteClient::on_attempt_failed(Error error) {
  error.text = pool_.current().shown() + ": " + error.text;
  const std::optional<int64_t> pause_ns = pool_.on_failed(error.code == Errc::denied);
  if (!setup_.on_done) {
    report_error(error);
    return go_on(pause_ns);
  }
  const auto was_reached = [](const Error& one) {
    return one.code != Errc::io && one.code != Errc::timeout;
  };
  if (!first_error_ || !was_reached(*first_error_)) first_error_ = std::move(error);
  if (pause_ns && !pool_.begins_round()) return go_on(pause_ns);
  status_.last_error = *first_error_;
  const bool may_pass = !was_reached(*first_error_) || first_error_->code == Errc::exhausted;
  if (pause_ns && options_.retry_on_failed_connect && may_pass) {
    shared_.set_status(status_);
    write_outage("retrying the first connection");
    hand_over();
    return go_on(pause_ns);
  }
  reports_.emplace_back(
      [done = std::exchange(setup_.on_done, nullptr), why = *first_error_] { done(why); });
  link_->end(proto::CloseReason::client_closed);
}

void RemoteClient::on_lost(const Error& error) {
  out_.keep_publishes();
  shared_.count_unsent(out_);
  if (!closing_) {
    status_.last_error = error;
    status_.state = ClientState::reconnecting;
    const std::optional<int64_t> pause_ns = pool_.on_lost(now_ns_ - connected_ns_);
    if (pause_ns) {
      write_outage("reconnecting");
      report_status();
    }
    go_on(pause_ns);
    link_->made_room();
  }
  lose_fences();
  release_endings(UINT64_MAX);
}

void RemoteClient::go_on(std::optional<int64_t> pause_ns) {
  if (pause_ns) return reconnector_.dial_after(*pause_ns, pool_.current());
  status_.state = ClientState::closed;
  write_outage("closed permanently");
  report_status();
  link_->end(proto::CloseReason::read_error);
}

void RemoteClient::hand_over() {
  reports_.emplace_back([this, done = std::exchange(setup_.on_done, nullptr)] {
    done(std::unique_ptr<Client>(new Client(link_)));
  });
}

void RemoteClient::report_status() {
  status_.dropped = link_->dropped.load(std::memory_order_relaxed);
  shared_.set_status(status_);
  if (options_.on_status)
    reports_.emplace_back([this, status = status_] { options_.on_status(status); });
}

void RemoteClient::report_error(const Error& error) {
  status_.last_error = error;
  shared_.set_status(status_);
  if (options_.on_error) reports_.emplace_back([this, error] { options_.on_error(error); });
}

void RemoteClient::report_failure(const Error& error) {
  if (!options_.on_error) stderr_.write(error, now_ns_);
  report_error(error);
}

void RemoteClient::write_outage(const char* what) {
  if (options_.on_error) return;
  stderr_ = {};
  stderr_.write({Errc::closed, 0, "Client", std::string(what) + ": " + status_.last_error.text},
                now_ns_);
}

void RemoteClient::run_reports() {
  while (!reports_.empty()) {
    const std::function<void()> report = std::move(reports_.front());
    reports_.pop_front();
    link_->notify_program(report);
  }
}

void RemoteClient::begin_close() {
  take_calls();  // what was published before close()
  send_waiting_requests(true);
  closing_ = link_->transfers.ended = true;
  last_purges_ = std::exchange(link_->transfers.purges, {});
  link_->end(proto::CloseReason::client_closed);
  for (const auto& state : live_subscriptions())
    if (state->live) end_subscription(state->sid, state->own.gives_back);
  end_requests();
  fences_.clear();
  if (is_connected()) check_progress();
}

// Closing a socket with unread input resets the connection, and the server may then lose what it has not read yet.
// So the last thing is a PONG.
bool RemoteClient::has_closed() {
  if (!is_connected()) return true;
  if (connection_->pongs() < last_ping_) return false;
  // Purges are sent only after the server has confirmed the chunks that they remove.
  if (!has_published_)
    for (const auto& [number, purge] : std::exchange(last_purges_, {}))
      send_copy({.subject = purge.subject, .reply = link_->make_inbox(), .bytes = purge.body});
  drop_inbox();
  if (!has_published_) return true;
  send_ping();
  return false;
}

uint64_t RemoteClient::bulk_bytes() {
  if (is_connected()) bulk_bytes_ += connection_->take_bulk_bytes();
  return bulk_bytes_;
}

void RemoteClient::end() {
  setup_.doorbell->shut();
  connection_.reset();
  release_endings(UINT64_MAX);
  drop_inbox();
  link_->client = nullptr;
}

}  // namespace pipit

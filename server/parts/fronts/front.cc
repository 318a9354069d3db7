#include "server/parts/fronts/front.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/quote.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/broker/front_subjects.h"
#include "server/broker/link_id.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"
#include "server/parts/fronts/fronts.h"

namespace pipit::fronts {
namespace {

constexpr std::string_view kHeartbeatSubject = "$PIPIT.FRONTS.HEARTBEAT";
constexpr int64_t kTicksOfHeartbeat = 5, kHeartbeatsOfMinute = 12;
constexpr int64_t kSilentHeartbeats = 3;
// A front that was taken out of service is not listed for ever.
constexpr int64_t kRememberedHeartbeats = 60 * kHeartbeatsOfMinute;
constexpr int64_t kHubAnswerNs = 5 * kNsPerSecond;

}  // namespace

Front& Front::open(Fronts& owner, Reactor& reactor, const Account& account, bool is_hub) {
  const uint32_t slot = reactor.take_slot();
  const uint64_t cid = reactor.broker().next_cid.fetch_add(1, std::memory_order_relaxed);
  auto made = std::make_unique<Front>(owner, reactor, slot, cid | kOfFronts, account, is_hub);
  Front& front = *made;
  reactor.add(std::move(made));
  JsApiClient::Setup setup{std::string(kFrontInboxes), kHubAnswerNs, kOfFronts, true};
  if (!is_hub) setup.send_probe = [&front] { return front.probe_for_request(); };
  // Each of the two closes the other, so the reactor destroys both after the same turn.
  front.api_ = &JsApiClient::open(reactor, account, setup,
                                  [&front] { front.close(proto::CloseReason::client_closed); });
  return front;
}

Front::Front(Fronts& owner, Reactor& reactor, uint32_t slot, uint64_t cid, const Account& account,
             bool is_hub)
    : InternalEndpoint(reactor, slot, cid),
      owner_(owner),
      is_hub_(is_hub),
      name_(reactor.settings().tcp_info.server_name),
      run_(make_unique_id()) {
  pauses().never_stall();
  enter(account.name);
}

Front::~Front() { reactor_.timers().cancel(timer_); }

void Front::start() {
  listen(kHeartbeatSubject, [this](std::string_view, std::string_view payload) {
    if (std::optional<Heartbeat> heartbeat = Heartbeat::read(payload))
      later([this, heard = std::move(*heartbeat)] { on_heartbeat(heard); });
  });
  reactor_.timers().arm(timer_, reactor_.after(tick_ns()));
  if (!is_hub_) return report();
  hub_api_ = js::api::kPrefix;
  set_line(Line::up);
}

void Front::on_close() {
  reactor_.timers().cancel(timer_);
  api_->close(proto::CloseReason::client_closed);
  parts_.clear();
  receivers_.clear();
  owner_.forget(account());
  finish();
}

void Front::on_settings(const Settings&) {
  for (const auto& part : parts_) part->on_settings();
  report();
}

int64_t Front::heartbeat_ns() const { return broker_.health_minute_ns / kHeartbeatsOfMinute; }

int64_t Front::tick_ns() const { return heartbeat_ns() / kTicksOfHeartbeat; }

void Front::on_timer() {
  reactor_.timers().arm(timer_, reactor_.after(tick_ns()));
  const bool is_due = ++ticks_ % kTicksOfHeartbeat == 0;
  if (is_due) probe_line();
  if (is_due || asks_again_) send_heartbeat_soon(std::exchange(asks_again_, false));
  notify(others_.expire(reactor_.peer_time(), reactor_.now_ns(), kSilentHeartbeats * heartbeat_ns(),
                        reactor_.now_ns() - kRememberedHeartbeats * heartbeat_ns()));
  for (const auto& part : parts_) part->on_tick();
  report();
}

// ---- The link to the hub.

void Front::link_up(HubLink link) {
  link_down(link_.cid);
  link_ = std::move(link);
  if (!link_.domain.empty() && link_.domain != broker_.options.jetstream.domain)
    hub_api_ = "$JS." + link_.domain + ".API.";
  const std::initializer_list<std::string_view> of_fronts = {
      kHeartbeatSubject, "$PIPIT.FRONTS.PRESENCE", "$PIPIT.FRONTS.PRESENCE.*"};
  denied_ = denied_right(of_fronts, of_fronts);
  reaches_others_ = denied_.empty();
  if (reaches_others_)
    denied_ = denied_right({"STREAM.INFO.KV_PIPIT_BANS", "CONSUMER.CREATE.KV_PIPIT_BANS.*",
                            "CONSUMER.MSG.NEXT.KV_PIPIT_BANS.*"},
                           {"$PIPIT.FRONTS.INBOX.*.*.*"});
  set_line(Line::up);
}

void Front::link_down(uint64_t link_cid) {
  if (is_hub_ || link_cid != link_.cid) return;
  link_ = {};
  hub_api_.clear();
  denied_.clear();
  awaits_round_trip_ = false;
  set_line(Line::down);
}

void Front::set_line(Line line) {
  if (std::exchange(line_, line) == line) return;
  request_probes_.clear();
  // The other servers of a cluster may not know this front's subscriptions yet, so it asks once more after a tick.
  asks_again_ = line == Line::up;
  if (line == Line::up) send_heartbeat_soon(true);
  for (const auto& part : parts_) part->on_line();
  report();
}

void Front::probe_line() {
  if (!link_.after_round_trip) return;
  const uint64_t before = std::exchange(link_progress_, link_.progress());
  if (std::exchange(awaits_round_trip_, true))
    return set_line(link_progress_ == before ? Line::stalled : Line::up);
  link_.after_round_trip([home = &reactor_, self = origin()] {
    auto* const front = static_cast<Front*>(home->find(self));
    if (front == nullptr) return;
    front->awaits_round_trip_ = false;
    front->set_line(Line::up);
  });
}

// A request waits for a slow link, but not for a stalled one.
LinkProbe Front::probe_for_request() {
  if (line_ != Line::up) return {};
  const std::weak_ptr<bool> probe = request_probes_.emplace_back(std::make_shared<bool>());
  link_.after_round_trip([this, probe] {
    if (const auto token = probe.lock()) std::erase(request_probes_, token);
  });
  return probe;
}

size_t Front::max_payload() const {
  const size_t own = to_size(reactor_.settings().options.max_payload);
  return link_.max_payload == 0 ? own : std::min(own, link_.max_payload);
}

std::string Front::denied_right(std::initializer_list<std::string_view> publish,
                                std::initializer_list<std::string_view> subscribe) const {
  if (!link_.allows) return {};
  for (const bool publishes : {true, false})
    for (const std::string_view each : publishes ? publish : subscribe) {
      const bool is_of_api = !each.starts_with('$');
      if (is_of_api && hub_api_.empty()) continue;
      const std::string pattern = (is_of_api ? hub_api_ : std::string()) + std::string(each);
      std::string sample = pattern;
      std::ranges::replace(sample, '*', 'x');
      if (!link_.allows(sample, publishes))
        return (publishes ? "publish to " : "subscribe to ") + pattern;
    }
  return {};
}

// ---- The other fronts.

void Front::set_revision(int64_t bucket, uint64_t revision) {
  if (bucket != bucket_ || revision != revision_) send_heartbeat_soon(false);
  bucket_ = bucket;
  revision_ = revision;
}

void Front::send_heartbeat_soon(bool asks) {
  asks_ |= asks;
  if (std::exchange(sends_soon_, true)) return;
  later([this] {
    sends_soon_ = false;
    const Heartbeat own{name_, run_, revision_, lag_, std::exchange(asks_, false), bucket_};
    if (line_ == Line::up) send(kHeartbeatSubject, own.write());
  });
}

void Front::on_heartbeat(const Heartbeat& heartbeat) {
  if (heartbeat.run == run_) return;
  const std::vector<OtherFront> changed = others_.hear(heartbeat, reactor_.now_ns());
  if (heartbeat.asks || !changed.empty()) send_heartbeat_soon(false);
  notify(changed);
  if (const OtherFront* const front = others_.find(heartbeat.run))
    for (const auto& part : parts_) part->on_heartbeat(*front);
  if (!changed.empty()) report();
}

void Front::notify(const std::vector<OtherFront>& changed) {
  for (const OtherFront& front : changed) {
    if (!front.is_replaced)
      broker_.log.line(LogLevel::info, "The front " + proto::quoted(front.name) + " of account " +
                                           proto::quoted(account().name) +
                                           (front.is_alive ? " is reachable" : " is silent"));
    for (const auto& part : parts_) part->on_front(front);
  }
}

void Front::send(std::string_view subject, std::string_view payload) {
  if (closing_) return;
  const Composed composed = compose({.subject = subject, .bytes = payload}, area_, false);
  reactor_.delivery().publish_to_links(*this, composed.message,
                                       composed.own ? composed.own : area_.slab());
}

uint64_t Front::listen(std::string_view pattern, Receive receive) {
  const uint64_t number = ++last_receiver_;
  if (closing_ || subscribe(pattern, {}, std::to_string(number))) return 0;
  receivers_[number] = std::make_shared<const Receive>(std::move(receive));
  return number;
}

void Front::stop_listening(uint64_t number) {
  receivers_.erase(number);
  if (SubscriptionRecord* const sub = subscriptions_.find(std::to_string(number)))
    remove_subscription(*sub);
}

Delivered Front::deliver(const router::SubRef& ref, const proto::Message& message,
                         const net::SlabRef&, uint64_t origin_cid) {
  const SubscriptionRecord* const sub = wanted(ref, message.subject, origin_cid);
  // A consumer of the hub may deliver any stored message to any subject.
  if (sub == nullptr || (origin_cid & kOfFronts) == 0 || !message.to.empty()) return Delivered::no;
  uint64_t number = 0;
  std::from_chars(sub->sid().data(), sub->sid().data() + sub->sid().size(), number);
  const std::shared_ptr<const Receive> receive = receivers_.at(number);  // it may stop listening
  (*receive)(message.subject, message.body());
  return Delivered::yes;
}

// ---- Health.

void Front::report_settings(FrontStatus& status) const {
  const std::string& own = broker_.options.jetstream.domain;
  if (is_hub_ ? own.empty() : line_ != Line::down && link_.domain.empty())
    status.troubles.push_back(
        {"The hub has no JetStream domain",
         "Front-end servers cannot reach its streams, so history and bans are not shared.",
         "Set `domain` in the `jetstream` block of the hub."});
  else if (!is_hub_ && line_ != Line::down && link_.domain == own)
    status.troubles.push_back(
        {"This front-end server has the same JetStream domain as its hub",
         "It cannot reach the hub's streams, so history and bans are not shared.",
         "Remove `domain` from the `jetstream` block of this server."});
  if (!denied_.empty())
    status.troubles.push_back({"The hub denies this server permission to " + denied_,
                               "Bans or presence are not shared.",
                               "Grant that permission to the remote's user."});
}

void Front::report() {
  if (closing_) return;
  FrontStatus status{account().name, name_, line_, revision_};
  report_settings(status);
  const bool has_wrong_settings = !status.troubles.empty();
  if (line_ == Line::stalled)
    status.troubles.push_back({"The hub does not answer", "Rooms are served from the copies.",
                               "Check the hub and the network."});
  for (const auto& part : parts_) part->report(status);
  // /healthz names the cause first.
  if (has_wrong_settings && std::ranges::any_of(status.troubles, &Trouble::fails_health))
    status.troubles.front().fails_health = true;
  for (const OtherFront& front : others_.all())
    if (!front.is_replaced) status.others.push_back(front);
  lag_ = status.lag();
  const std::vector<std::string> before = std::exchange(logged_, {});
  for (const Trouble& trouble : status.troubles) {
    logged_.push_back(trouble.text);
    if (!trouble.is_usual && std::ranges::find(before, trouble.text) == before.end())
      broker_.log.line(LogLevel::warning, "Rooms of account " + proto::quoted(account().name) +
                                              ": " + trouble.text + ". " + trouble.more + " " +
                                              trouble.todo);
  }
  owner_.set_status(std::move(status));
}

}  // namespace pipit::fronts

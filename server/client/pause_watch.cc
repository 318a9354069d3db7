#include "server/client/pause_watch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "protocol/quote.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/client/priority_subscriptions.h"

namespace pipit {
namespace {

constexpr int64_t kReportedPauseNs = kNsPerSecond, kPauseCheckNs = 100 * kNsPerMs;
constexpr int64_t kPauseDecayDivisor = 10;

// MQTT clients and leaf links have no slow-consumer policies.
const char* pause_remedy(WayIn receiver) {
  if (receiver == kInProcess)
    return "; if its callbacks may skip messages, set keep_newest in its "
           "ClientOptions::slow_consumer";
  if (receiver.protocol == Protocol::nats || receiver.protocol == Protocol::http)
    return "; if it may skip messages, set the slow_consumer policy keep_newest for its subjects";
  return "; keep_newest does not apply to this kind of receiver, so send it fewer messages";
}

}  // namespace

PauseWatch::~PauseWatch() { publisher_.reactor().timers().cancel(*this); }

void PauseWatch::begin_stall(const Origin& receiver) {
  end_stall();
  if (receiver.cid != 0) entry_of(receiver).stalls = true;
}

void PauseWatch::end_stall() {
  for (Receiver& receiver : receivers_) {
    if (!receiver.stalls) continue;
    update(receiver);
    receiver.stalls = false;
  }
}

void PauseWatch::begin_wait(const Origin& receiver) { ++entry_of(receiver).waits; }

void PauseWatch::end_wait(const Origin& receiver) { --entry_of(receiver).waits; }

PauseWatch::Receiver& PauseWatch::entry_of(Origin origin) {
  if ((origin.cid & kOfLink) == 0) origin.cid &= ~kOfPriorityInbox;
  Reactor& reactor = publisher_.reactor();
  if (!armed()) reactor.timers().arm(*this, reactor.after(kPauseCheckNs));
  for (Receiver& receiver : receivers_) {
    if (receiver.origin.cid != origin.cid) continue;
    update(receiver);
    return receiver;
  }
  receivers_.push_back({origin, reactor.now_ns()});
  return receivers_.back();
}

void PauseWatch::update(Receiver& receiver) {
  const int64_t now_ns = publisher_.reactor().now_ns();
  const int64_t passed_ns = now_ns - std::exchange(receiver.updated_ns, now_ns);
  receiver.paused_ns = std::clamp<int64_t>(
      receiver.paused_ns + (receiver.pauses() ? passed_ns : -passed_ns / kPauseDecayDivisor), 0,
      kReportedPauseNs);
  if (receiver.paused_ns == 0) receiver.is_reported = false;
  if (receiver.paused_ns == kReportedPauseNs && !std::exchange(receiver.is_reported, true))
    report(receiver.origin);
}

// Only the receiver's reactor may read its address and names.
void PauseWatch::report(const Origin& receiver) const {
  if (!is_of_program_) return;
  std::string line = "Slow receiver has paused the in-process publisher cid:";
  line += std::to_string(publisher_.number());
  if (const std::string& name = publisher_.details().name; !name.empty())
    line.append(" ").append(proto::quoted(name));
  line += " for a second, which delays all of that publisher's subscribers";
  Reactor& home = *publisher_.reactor().broker().reactors[receiver.reactor];
  home.mailbox().post([&home, receiver, text = std::move(line)] {
    if (const Endpoint* const found = home.find(receiver))
      found->say(LogLevel::warning, text + pause_remedy(found->way()));
  });
}

void PauseWatch::on_timer(int64_t /*now_ns*/) {
  // The publisher does not notice the end of a stall while it has another reason to pause.
  if (!publisher_.pauses().has(Pause::stall)) end_stall();
  for (Receiver& receiver : receivers_) update(receiver);
  std::erase_if(receivers_, [](const Receiver& receiver) {
    return receiver.paused_ns == 0 && !receiver.pauses();
  });
  Reactor& reactor = publisher_.reactor();
  if (std::ranges::any_of(receivers_, &Receiver::pauses))
    reactor.timers().arm(*this, reactor.after(kPauseCheckNs));
}

}  // namespace pipit

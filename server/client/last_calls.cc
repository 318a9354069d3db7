#include "server/client/last_calls.h"

#include <cstdint>
#include <functional>
#include <utility>

#include "server/broker/reactor.h"
#include "server/client/inproc_clients.h"

namespace pipit {

LastCalls::~LastCalls() { reactor_.timers().cancel(timer_); }

void LastCalls::run_all(std::function<void()> done) {
  done_ = std::move(done);
  begin(Purpose::stop, kPatienceNs);
}

void LastCalls::await_replies(int64_t patience_ns, std::function<void()> done) {
  done_ = std::move(done);
  begin(Purpose::replies, patience_ns);
}

void LastCalls::run_at_once() {
  done_ = nullptr;
  begin(Purpose::stop, 0);
}

void LastCalls::run_with_callbacks(std::function<void()> done) {
  done_ = std::move(done);
  begin(Purpose::lame_duck, kPatienceNs);
}

void LastCalls::begin(Purpose purpose, int64_t patience_ns) {
  deadline_ns_ = reactor_.after(patience_ns);
  InprocClients::of(reactor_).serve_callers();  // some may not have been opened yet
  awaited_.clear();
  for (uint32_t slot = 0; slot < reactor_.slot_count(); ++slot) {
    Endpoint* const each = reactor_.at(slot);
    if (each == nullptr || each->way() != kInProcess) continue;
    auto& client = static_cast<InprocClient&>(*each);
    if (purpose == Purpose::replies && !client.has_queued_replies()) continue;
    InprocClient::Position until = client.position();
    if (purpose == Purpose::replies) until.calls = 0;
    if (purpose == Purpose::stop) until.messages = until.priority_messages = 0;
    awaited_.push_back({each->origin(), until});
  }
  go_on();
}

void LastCalls::go_on() {
  const bool may_wait = reactor_.after(0) < deadline_ns_;
  for (const Awaited& each : std::exchange(awaited_, {})) {
    auto* const client = static_cast<InprocClient*>(reactor_.find(each.client));
    if (client != nullptr && !client->finish_calls(each.until, may_wait) && may_wait)
      awaited_.push_back(each);
  }
  if (!awaited_.empty()) return reactor_.timers().arm(timer_, reactor_.after(kNsPerMs));
  reactor_.mailbox().publish();
  if (done_) std::exchange(done_, nullptr)();
}

}  // namespace pipit

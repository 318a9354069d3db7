#include "server/broker/lame_duck.h"

#include <algorithm>
#include <utility>

#include "protocol/to_size.h"
#include "server/broker/broker.h"

namespace pipit {

void LameDuck::begin(Dismiss dismiss, Reactor::Done done) {
  dismiss_ = std::move(dismiss);
  done_ = std::move(done);
  for (uint32_t slot = 0; slot < reactor_.slot_count(); ++slot)
    if (Endpoint* const each = reactor_.at(slot)) each->send_lame_duck();
  // Like nats-server, spread the clients over the time after the grace period, at most a second apart.
  const int64_t grace_ns = reactor_.settings().options.lame_duck_grace_period_ns;
  const int64_t duration_ns = reactor_.settings().options.lame_duck_duration_ns;
  const int64_t left_ns = duration_ns > grace_ns ? duration_ns - grace_ns : kNsPerSecond;
  const auto count = static_cast<int64_t>(std::max<size_t>(reactor_.connection_count(), 1));
  // Steps are at least a millisecond apart. Their size is rounded up, so that the last one is within the duration.
  const int64_t per_step = (count * kNsPerMs - 1) / left_ns + 1;
  step_ns_ = std::clamp<int64_t>(left_ns / count * per_step, kNsPerMs, kNsPerSecond);
  clients_per_step_ = to_size(per_step);
  due_ns_ = reactor_.after(grace_ns);
  reactor_.timers().arm(timer_, due_ns_);
}

void LameDuck::pick_clients() {
  std::vector<Origin> open;
  reactor_.for_each([&open](const Endpoint& each) {
    if (!each.closing() && each.is_client() && each.way() != kInProcess)
      open.push_back(each.origin());
  });
  if (open.empty()) return std::exchange(done_, nullptr)();
  // It makes up for the steps that the last dismissal has taken, so that a slow disk does not extend the duration.
  const int64_t now_ns = reactor_.now_ns();
  const int64_t steps = std::max<int64_t>(now_ns - due_ns_, 0) / step_ns_ + 1;
  const size_t count = std::min(open.size(), to_size(steps) * clients_per_step_);
  due_ns_ = count < open.size() ? due_ns_ + steps * step_ns_ : now_ns;
  for (size_t n = 0; n < count; ++n)
    std::swap(open[n], open[n + to_size(reactor_.random().below(open.size() - n))]);
  open.resize(count);
  dismiss_(std::move(open), [this] { reactor_.timers().arm(timer_, due_ns_); });
}

}  // namespace pipit

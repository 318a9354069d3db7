#include "transport/tls/tls_handshakes.h"

namespace pipit::net {

std::optional<TlsHandshakes::Ticket> TlsHandshakes::run(Stage stage, Step step,
                                                        Clock::time_point since) {
  const std::lock_guard lock(mutex_);
  const Ticket ticket{stage, ++last_number_};
  if (stopping_) return ticket;
  add_runner();
  if (runners_ == 0) return std::nullopt;
  queue_of(stage).emplace(ticket.number, Waiting{since, std::move(step)});
  return ticket;
}

void TlsHandshakes::cancel(Ticket ticket) {
  Queue::node_type dropped;
  const std::lock_guard lock(mutex_);
  dropped = queue_of(ticket.stage).extract(ticket.number);
}

void TlsHandshakes::stop() {
  decltype(queues_) dropped;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    dropped.swap(queues_);
  }
  pool_.stop();
}

// Call it with the mutex locked. Returns nullopt if no step can run now.
std::optional<TlsHandshakes::Ticket> TlsHandshakes::choose() {
  if (const Queue& signed_ones = queue_of(Stage::after_signature); !signed_ones.empty())
    return Ticket{Stage::after_signature, signed_ones.begin()->first};
  std::optional<Ticket> oldest, newest;
  for (const Stage stage : {Stage::first, Stage::before_signature}) {
    const Queue& queue = queue_of(stage);
    if (queue.empty() || (stage == Stage::first && free_ == 0)) continue;
    if (!oldest || queue.begin()->first < oldest->number) oldest = {stage, queue.begin()->first};
    if (!newest || queue.rbegin()->first > newest->number) newest = {stage, queue.rbegin()->first};
  }
  if (!oldest) return std::nullopt;
  const Clock::time_point since = queue_of(oldest->stage).begin()->second.since;
  return Clock::now() - since > kOverloaded ? newest : oldest;
}

// Call it with the mutex locked.
void TlsHandshakes::add_runner() {
  if (runners_ < max_runners_ && pool_.try_post([this] { run_steps(); })) ++runners_;
}

void TlsHandshakes::run_steps() {
  std::unique_lock lock(mutex_);
  while (const std::optional<Ticket> next = choose()) {
    Queue::node_type taken = queue_of(next->stage).extract(next->number);
    const bool needs_place = next->stage == Stage::first;
    if (needs_place) --free_;
    lock.unlock();
    taken.mapped().step(Place(needs_place ? this : nullptr));
    taken = {};
    lock.lock();
  }
  --runners_;
}

void TlsHandshakes::leave() {
  const std::lock_guard lock(mutex_);
  ++free_;
  if (!queue_of(Stage::first).empty()) add_runner();
}

}  // namespace pipit::net

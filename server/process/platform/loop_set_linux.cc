#include <poll.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <span>

#include "server/process/platform/loop_set.h"

namespace pipit {
namespace {

constexpr uint32_t kWakeIndex = 64;

bool control(int set, int operation, int descriptor, uint32_t events, size_t index) {
  epoll_event event{events, {.u64 = index}};
  return epoll_ctl(set, operation, descriptor, &event) == 0;
}

int as_timeout(int64_t timeout_ms) {
  return static_cast<int>(std::min<int64_t>(timeout_ms, INT_MAX));
}

}  // namespace

LoopSet::LoopSet() : descriptor_(epoll_create1(EPOLL_CLOEXEC)) {
  if (wake_.descriptor() < 0)
    error_ = -wake_.descriptor();
  else if (descriptor_ < 0 ||
           !control(descriptor_, EPOLL_CTL_ADD, wake_.descriptor(), EPOLLIN, kWakeIndex))
    error_ = errno;
}

LoopSet::~LoopSet() {
  if (descriptor_ >= 0) close(descriptor_);
}

bool LoopSet::add(int backend_fd) const {
  return control(descriptor_, EPOLL_CTL_ADD, backend_fd, 0, 0);
}

void LoopSet::watch(int backend_fd, size_t index) const {
  control(descriptor_, EPOLL_CTL_MOD, backend_fd, EPOLLIN, index);
}

// Muting it would not do: each packet for a busy loop would still take the lock of this set.
void LoopSet::remove(int backend_fd) const {
  control(descriptor_, EPOLL_CTL_DEL, backend_fd, 0, 0);
}

uint64_t LoopSet::wait(int64_t timeout_ms) const {
  std::array<epoll_event, kWakeIndex + 1> events;
  const int count = epoll_wait(descriptor_, events.data(), events.size(), as_timeout(timeout_ms));
  uint64_t ready = 0;
  for (const epoll_event& event : std::span(events).first(static_cast<size_t>(std::max(count, 0))))
    if (event.data.u64 == kWakeIndex)
      wake_.clear();
    else
      ready |= uint64_t{1} << event.data.u64;
  return ready;
}

Alarm::Alarm() : descriptor_(timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC)) {
  if (wake_.descriptor() < 0)
    error_ = -wake_.descriptor();
  else if (descriptor_ < 0)
    error_ = errno;
}

Alarm::~Alarm() {
  if (descriptor_ >= 0) close(descriptor_);
}

void Alarm::set(int64_t delay_ns) const {
  constexpr int64_t kSecondNs = 1'000'000'000;
  itimerspec time{};
  time.it_value.tv_sec = static_cast<time_t>(delay_ns / kSecondNs);
  time.it_value.tv_nsec = static_cast<int32_t>(delay_ns % kSecondNs);
  timerfd_settime(descriptor_, 0, &time, nullptr);
}

void Alarm::wait(int64_t timeout_ms) const {
  std::array<pollfd, 2> entries{{{descriptor_, POLLIN, 0}, {wake_.descriptor(), POLLIN, 0}}};
  poll(entries.data(), entries.size(), as_timeout(timeout_ms));
  if (uint64_t times = 0; entries[0].revents != 0) (void)!::read(descriptor_, &times, sizeof times);
  if (entries[1].revents != 0) wake_.clear();
}

}  // namespace pipit

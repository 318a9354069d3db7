#include "transport/tls_handshakes.h"

namespace pipit::net {

void TlsHandshakes::enter(Admitted admitted) {
  {
    const std::lock_guard lock(mutex_);
    if (stopping_) return;
    if (free_ == 0) {
      line_.push_back(std::move(admitted));
      return;
    }
    --free_;
  }
  admitted(Place(this));
}

void TlsHandshakes::leave() {
  Admitted next;
  {
    const std::lock_guard lock(mutex_);
    if (line_.empty()) {
      ++free_;
      return;
    }
    next = std::move(line_.front());
    line_.pop_front();
  }
  next(Place(this));
}

void TlsHandshakes::stop() {
  std::deque<Admitted> line;  // destroyed without the lock, because an entry may own a Place
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    line.swap(line_);
  }
  pool_.stop();
}

}  // namespace pipit::net

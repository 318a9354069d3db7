#include "server/broker/backpressure/pauses.h"

#include "server/broker/reactor.h"

namespace pipit {

Pauses::~Pauses() {
  close();
  if (any()) reactor_.memory().count_paused(false);
}

void Pauses::pause(Pause reason) {
  if (!any()) {
    reactor_.memory().count_paused(true);
    reader_.on_paused();
  }
  reasons_ |= bit(reason);
}

void Pauses::resume_all(uint16_t reasons) {
  if ((reasons_ & reasons) == 0) return;
  reasons_ &= static_cast<uint16_t>(~reasons);
  if (any()) return;
  reactor_.memory().count_paused(false);
  if (!is_closed_) reader_.on_resumed();
}

void Pauses::stall() {
  if (is_closed_ || armed() || stalls_taken_ == kStalls) return;
  ++stalls_taken_;
  ++reactor_.counters().stalled_clients;
  pause(Pause::stall);
  arm_timer();
}

void Pauses::wait_for_disk() {
  if (is_closed_ || is_internal_ || has(Pause::disk)) return;
  ++reactor_.counters().stalled_clients;
  reactor_.counters().disk_waits.begin(this, reactor_.now_ns());
  pause(Pause::disk);
  if (!armed()) arm_timer();
}

void Pauses::wait_for_link() {
  if (is_internal_) return;
  ++reactor_.counters().stalled_clients;
  ++full_links_;
  pause(Pause::full_link);
}

void Pauses::link_has_room() {
  if (!is_internal_ && --full_links_ == 0) resume(Pause::full_link);
}

void Pauses::close() {
  if (is_closed_) return;
  is_closed_ = true;
  reactor_.timers().cancel(*this);
  if (has(Pause::disk)) reactor_.counters().disk_waits.end(this, reactor_.now_ns());
}

void Pauses::arm_timer() { reactor_.timers().arm(*this, reactor_.after(kStallNs)); }

void Pauses::on_timer(int64_t) {
  if (has(Pause::disk)) {
    if (reactor_.disk_is_behind()) return arm_timer();
    reactor_.counters().disk_waits.end(this, reactor_.now_ns());
  }
  resume_all(static_cast<uint16_t>(bit(Pause::stall) | bit(Pause::disk)));
}

}  // namespace pipit

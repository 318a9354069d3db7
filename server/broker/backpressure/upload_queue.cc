#include "server/broker/backpressure/upload_queue.h"

#include <algorithm>
#include <utility>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"

namespace pipit {
namespace {

constexpr size_t kLeastUpload = 4096;  // a paused client may keep as much of its last read
// An upload has stalled if a whole period brings less than a step.
constexpr int64_t kUploadPeriodNs = 500 * kNsPerMs;
constexpr size_t kUploadStep = 8 * 1024;
constexpr int64_t kBesideUpload = 512 << 10;  // that a reactor may read meanwhile
constexpr int64_t kLookForRoomNs = 5 * kNsPerMs;
// An upload may skip the queue if the first waiting one is larger by this factor.
constexpr uint64_t kOvertakingRatio = 8;

// A full link takes one more message of each publisher. If many have sent theirs, larger uploads have to wait for the line.
// That may take long, so they hold up no others.
size_t largest_beside_links(const MemoryLedger& ledger) {
  if (ledger.bytes_of(MemoryKind::link_buffers) == 0) return SIZE_MAX;
  // The other half is for smaller messages, or for an upload that another reactor admits at the same time.
  const int64_t left = -ledger.excess() / 2;
  return static_cast<size_t>(std::clamp<int64_t>(left - kBesideUpload, 0, INT32_MAX));
}

}  // namespace

UploadQueue::~UploadQueue() { reactor_.timers().cancel(timer_); }

bool UploadQueue::may_receive(Endpoint& client, size_t size, size_t received) {
  // Links are exempt, because the small messages of their many clients would wait too.
  if (size <= kLeastUpload || client.is_leaf()) return true;
  Upload& upload = client.upload;
  const auto steps = static_cast<uint32_t>(received / kUploadStep);
  if (upload.size != 0) {
    if (std::exchange(upload.steps, steps) != steps) count(upload, size);
    return true;
  }
  // The mail may be for streams, and is not yet counted among their writes.
  if (reactor_.mailbox().congested()) {
    reactor_.hold_congested(client);
    return false;
  }
  const size_t largest = largest_beside_links(reactor_.broker().memory);
  const auto first =
      std::ranges::find_if(waiting_, [&](const Waiting& each) { return each.size <= largest; });
  const bool is_first = first == waiting_.end();
  const bool overtakes = !is_first && size <= first->size / kOvertakingRatio;
  if (size <= largest && (is_first || overtakes) && has_room(size, overtakes)) {
    count(upload, size);
    return true;
  }
  waiting_.push_back({client.origin(), size});
  client.pauses().pause(Pause::upload);
  if (!timer_.armed()) reactor_.timers().arm(timer_, reactor_.after(kLookForRoomNs));
  return false;
}

void UploadQueue::end(Endpoint& client) {
  if (client.upload.size == 0) return;
  uncount(client.upload);
  if (!waiting_.empty()) reactor_.timers().arm(timer_, reactor_.now_ns());
}

bool UploadQueue::keeps_room_for(const Endpoint& client) {
  if (client.upload.size == 0) return false;
  const MemoryLedger& ledger = reactor_.broker().memory;
  const uint64_t room = std::max(ledger.upload_room(), ledger.least_buffer_room());
  return active_bytes() <= room / reactors_ && period_ - client.upload.period <= 1;
}

void UploadQueue::advance_period() {
  const int64_t overdue_ns = reactor_.now_ns() - period_end_ns_;
  if (overdue_ns < 0) return;
  period_end_ns_ = reactor_.after(kUploadPeriodNs);
  for (int ended = overdue_ns < kUploadPeriodNs ? 1 : 2; ended > 0; --ended) {
    ++period_;
    previous_bytes_ = std::exchange(current_bytes_, 0);
  }
}

uint64_t UploadQueue::active_bytes() {
  advance_period();
  return current_bytes_ + previous_bytes_;
}

bool UploadQueue::has_room(size_t size, bool overtakes) {
  const uint64_t taken = active_bytes();
  const uint64_t room = reactor_.broker().memory.upload_room() / reactors_;
  if (taken + size <= room + (overtakes ? room / kOvertakingRatio : 0)) return true;
  // Even without room, one upload at a time may proceed.
  return taken == 0 && !reactor_.disk_is_behind();
}

void UploadQueue::count(Upload& upload, size_t size) {
  const uint32_t steps = upload.steps;
  uncount(upload);
  advance_period();
  upload = {static_cast<uint32_t>(size), steps, period_};
  current_bytes_ += upload.size;
}

void UploadQueue::uncount(Upload& upload) {
  if (upload.period == period_)
    current_bytes_ -= upload.size;
  else if (upload.period + 1 == period_)
    previous_bytes_ -= upload.size;
  upload = {};
}

void UploadQueue::on_timer() {
  for (;;) {
    const size_t largest = largest_beside_links(reactor_.broker().memory);
    const auto first =
        std::ranges::find_if(waiting_, [&](const Waiting& each) { return each.size <= largest; });
    if (first == waiting_.end()) break;
    const Waiting next = *first;
    Endpoint* const client = reactor_.find(next.client);
    const bool is_there = client != nullptr && !client->closing();
    if (is_there && (reactor_.mailbox().congested() || !has_room(next.size, false))) break;
    waiting_.erase(first);
    if (!is_there) continue;
    count(client->upload, next.size);
    client->pauses().resume(Pause::upload);
  }
  if (!waiting_.empty()) reactor_.timers().arm(timer_, reactor_.after(kLookForRoomNs));
}

}  // namespace pipit

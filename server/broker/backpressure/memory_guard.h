// MemoryGuard: one reactor's part in keeping `memory_limit`, and in returning memory after an overload.
//
// It owns the reactor's slabs, and reports to the MemoryLedger. When buffers take more than the limit leaves, it frees
// spare memory, writes what sockets still take, and then closes the clients with the highest ClientBacklog::weight().
//
// Those may live on other reactors, so several reactors do that in a round. Each first takes its mail and finds its
// heaviest client; then each closes those that weigh at least half as much as the heaviest of all. Publishers pause until
// the round is over, which waits for no client. A reactor whose buffers go on growing meanwhile closes its own heaviest.
//
// Used on the thread of its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "server/broker/backpressure/upload_queue.h"
#include "server/broker/client_memory.h"
#include "server/broker/endpoint.h"
#include "server/buffers/memory/ledger.h"
#include "transport/slab.h"

namespace pipit {

class MemoryGuard {
 public:
  MemoryGuard(Reactor& reactor, MemoryLedger& ledger, uint32_t reactors);
  ~MemoryGuard();
  MemoryGuard(const MemoryGuard&) = delete;

  net::SlabPool& slabs() { return slabs_; }
  UploadQueue& uploads() { return uploads_; }
  ClientMemory& clients() { return clients_; }
  bool has_limit() const { return has_limit_; }

  // Call it wherever buffers may have grown, and other clients may be flushed and closed; also between the subscribers of
  // one message. `publisher` may be null, and may be paused.
  void check(Endpoint* publisher = nullptr) {
    if (alarm_) [[unlikely]]
      on_alarm(publisher);
  }
  // Late in each turn, outside of deliveries.
  void turn(int64_t now_ns) {
    if (alarm_ || now_ns >= next_report_ns_ || !to_count_.empty()) on_turn();
  }
  // Makes sure that spare memory is freed within seconds, also if the reactor sleeps from now on.
  void free_spares_later();
  bool pauses_publishers() const { return in_round_; }
  // The most that a connection should read at once. A client that is paused keeps the rest of its read.
  size_t read_size() const { return read_size_; }
  // The number of pending bytes at which a client stalls its publishers, even far below max_pending.
  size_t stall_size() const { return stall_size_; }
  // Call it when an endpoint is paused or resumed.
  void count_paused(bool paused);

  // Only with a limit: `endpoint` has `bytes` of buffers outside of slabs now. Call it with 0 before it is destroyed.
  void charge(Endpoint& endpoint, size_t bytes);
  // Calls Endpoint::count_buffers() at the end of the turn, when the streams have given their scratch memory back.
  void count_again(const Endpoint& endpoint) { to_count_.push_back(endpoint.slot()); }

 private:
  struct Round;
  struct Candidate {
    uint64_t weight;
    Endpoint* endpoint;
  };
  struct Survey {
    std::vector<Candidate> heap;  // the heaviest first
    int64_t freed_soon = 0;       // bytes of endpoints that are closing
  };

  void on_alarm(Endpoint* publisher);
  void on_turn();
  void on_timer();
  void report();
  void weigh_after_growth();
  // Frees all memory that it can without closing a client, and returns MemoryLedger::excess().
  int64_t make_room();
  Survey survey();
  // Closes clients of at least `least_weight` until the excess is down to `allowed` bytes, or this reactor has freed `enough`
  // bytes. True: it closed some.
  bool close_heaviest(uint64_t least_weight, int64_t allowed, int64_t enough = INT64_MAX);
  // The bytes of all buffers that this reactor has ever made. Freed ones are not subtracted: malloc keeps small blocks, and
  // neither large blocks nor other reactors can use them. So each new buffer may make the process grow.
  uint64_t growth() const { return slabs_.made_bytes() + charged_growth_; }
  bool has_grown_since(uint64_t earlier_growth) const {
    return growth() - earlier_growth > static_cast<uint64_t>(step_) / reactors_;
  }
  // Closes this reactor's heaviest clients if the excess is above `tolerated` bytes. They pay only for its own growth.
  void close_for_growth(uint64_t earlier_growth, int64_t tolerated);

  void join_round();
  void begin_round();
  // Runs the next step of `round` on every reactor.
  void post_step(const std::shared_ptr<Round>& round);
  void run_step(const std::shared_ptr<Round>& round);

  bool alarm_ = false;  // buffers have grown, or a round is in progress
  bool in_round_ = false, busy_ = false;
  const bool has_limit_;
  const int64_t step_;  // sizes::kGuardStep
  size_t read_size_ = SIZE_MAX, stall_size_ = SIZE_MAX, paused_ = 0;
  int64_t next_report_ns_ = 0;
  uint64_t charged_growth_ = 0;  // the sum of all rises of buffers_
  uint64_t weighed_growth_ = 0;  // growth() at the last weighing
  uint64_t round_growth_ = 0;    // growth() at the last check in this round
  uint64_t lookups_ = 0;         // of the match caches, at the last return of memory
  Reactor& reactor_;
  MemoryLedger& ledger_;
  const uint32_t reactors_;
  net::SlabPool slabs_;
  UploadQueue uploads_{reactor_, reactors_};
  ClientMemory clients_{ledger_};
  MemoryCharge buffers_, matches_;
  std::vector<uint32_t> to_count_;  // endpoint slots for count_again()
  MemberTimer<MemoryGuard> timer_{*this, &MemoryGuard::on_timer};
};

}  // namespace pipit

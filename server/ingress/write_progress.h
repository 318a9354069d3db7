// WriteProgress tracks whether a peer reads what the server writes. The kernel reports room only when a large part of its
// buffer is free, which takes a slow link minutes, so this class watches the number of unacknowledged bytes. One thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "transport/byte_stream.h"

namespace pipit {

// What a peer with a full socket has to read within each write deadline.
struct WriteRule {
  enum class Needs : uint8_t {
    nothing,
    some_bytes,
    all_bytes,  // all that were pending when the deadline began, as in nats-server
  };
  Needs needs;
  int64_t within_ns;
};

class WriteProgress {
 public:
  // When the peer last made progress, or had nothing to read.
  int64_t taken_ns() const { return taken_ns_; }
  // The stream has accepted everything.
  void note_unblocked(int64_t now_ns) { taken_ns_ = now_ns; }
  // The stream has accepted what it could. check() measures from here.
  void restart(const net::ByteStream& stream, int64_t now_ns) {
    taken_ns_ = now_ns;
    remember(stream.unsent_bytes());
  }
  // For a caller that writes between two checks without restart().
  void count_written(size_t bytes) { remember(unsent_ + bytes); }
  // Returns true, and restarts, if the peer has acknowledged `least` bytes since the last progress.
  bool check(const net::ByteStream& stream, int64_t now_ns, size_t least = 1) {
    const size_t unsent = stream.unsent_bytes();
    const bool has_read = unsent + least <= unsent_;
    if (has_read) taken_ns_ = now_ns;
    if (has_read || unsent > unsent_) remember(unsent);
    return has_read;
  }

 private:
  void remember(size_t unsent) {
    unsent_ = static_cast<uint32_t>(std::min<size_t>(unsent, INT32_MAX));
  }

  int64_t taken_ns_ = 0;
  uint32_t unsent_ = 0;
};

}  // namespace pipit

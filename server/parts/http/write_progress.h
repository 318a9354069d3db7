// WriteProgress: shows whether the client of a long answer still reads. HTTP has no PING for that, and the kernel reports room
// only when much has been read. Call its checks every few seconds. One thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "transport/byte_stream.h"

namespace pipit::http_api {

class WriteProgress {
 public:
  // Call it with the number of bytes that the stream has accepted.
  void count_written(size_t bytes) {
    unconfirmed_ += bytes;
    owed_ -= std::min(owed_, bytes);
  }
  // True if the client has acknowledged no byte since the last call.
  bool has_stalled(const net::ByteStream& stream) {
    const size_t unsent = stream.unsent_bytes();
    return unsent >= std::exchange(unconfirmed_, unsent);
  }
  // How long bytes have waited that were `pending` at an earlier call; 0: the stream has taken them all.
  int64_t lag_ns(size_t pending, int64_t now_ns) {
    if (owed_ > 0) return now_ns - owed_since_ns_;
    owed_ = pending;
    owed_since_ns_ = now_ns;
    return 0;
  }

 private:
  size_t unconfirmed_ =
      0;  // bytes in the kernel at the last has_stalled(), and those written since
  size_t owed_ = 0;
  int64_t owed_since_ns_ = 0;
};

}  // namespace pipit::http_api

// LingeringClose drains connections that are closing while the client is still sending a request
// body.
//
// The kernel resets a connection that is closed before its input was read, and the client then loses the answer. So the
// stream stays open until the body is complete or the client closes it, 30 s at most, and its input is dropped.
//
// One for each reactor, on its thread.
#pragma once
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "transport/byte_stream.h"
#include "transport/http/body.h"

namespace pipit {
class Reactor;
}

namespace pipit::http_api {

class LingeringClose {
 public:
  static constexpr size_t kMax = 1000;

  LingeringClose();
  ~LingeringClose();
  bool is_full() const { return senders_.size() >= kMax; }
  // Requires: !is_full().
  // `unsent` is the pending output, and `rest` decodes the remaining body. May be called in a
  // callback of `stream`.
  void keep(Reactor& reactor, std::unique_ptr<net::ByteStream> stream, std::string unsent,
            const net::BodyDecoder& rest);
  // Call it when the reactor stops.
  void close_all();

 private:
  class Sender;
  std::vector<std::unique_ptr<Sender>> senders_;
  std::vector<std::byte> trash_;  // the buffer for discarded input
};

}  // namespace pipit::http_api

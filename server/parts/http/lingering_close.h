// LingeringClose: clients whose request is answered, and whose connection is over, while they still send its body.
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
  // `unsent`: what the client has yet to be sent. `rest`: of the body. May be called in a callback of `stream`.
  void keep(Reactor& reactor, std::unique_ptr<net::ByteStream> stream, std::string unsent,
            const net::BodyDecoder& rest);
  // The reactor ends.
  void close_all();

 private:
  class Sender;
  std::vector<std::unique_ptr<Sender>> senders_;
  std::vector<std::byte> trash_;  // what they read
};

}  // namespace pipit::http_api

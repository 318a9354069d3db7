// WsClientDeflate: permessage-deflate of a WebSocket client, without context takeover: each message is compressed alone.
// One thread.
#pragma once
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace pipit::net {

class WsClientDeflate {
 public:
  // Smaller messages are sent as they are, as by nats-server.
  static constexpr size_t kLeastSize = 65;

  WsClientDeflate();
  ~WsClientDeflate();
  WsClientDeflate(const WsClientDeflate&) = delete;

  // Appends to `out` what the next piece of a compressed message contains. `ends`: it is the last piece. False: the
  // message is corrupt.
  bool inflate(std::string_view piece, bool ends, std::string& out);
  // The compressed form of `text`, which is not empty. Valid until the next call.
  std::string_view deflate(std::string_view text);

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace pipit::net

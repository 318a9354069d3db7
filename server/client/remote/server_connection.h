// ServerConnection: one connection of a client to a server, from its login to its end. It parses what arrives, sends
// a WireText, and counts PINGs and PONGs. Home thread only.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "pipit/result.h"
#include "protocol/leaf/leaf_hello.h"
#include "protocol/leaf/leaf_parser.h"
#include "server/buffers/inbound.h"
#include "server/client/wire_text.h"
#include "transport/byte_stream.h"

namespace pipit {

class ServerConnection final : private net::StreamHandler {
 public:
  // Called while the connection reads, so they must not destroy it.
  class Events {
   public:
    virtual ~Events() = default;
    virtual void on_login() = 0;
    virtual void on_message(const proto::LeafArgs& args, const net::SlabRef& slab) = 0;
    virtual void on_pong() = 0;
    virtual void on_info() = 0;  // info() has changed
    virtual void on_server_error(const Error& error) = 0;
  };

  // `out` is sent after the login; it, `events` and `slabs` outlive the connection. `info`: the first one.
  // `max_message`: a server that sends more bytes in one message is broken.
  ServerConnection(std::unique_ptr<net::ByteStream> stream, proto::LeafInfo info, Events& events,
                   WireText& out, net::SlabPool& slabs, size_t max_message);
  ~ServerConnection() override;

  // Sends `connect`, and begins to read.
  void log_in(std::string_view connect);
  bool is_logged_in() const { return logged_in_; }
  const proto::LeafInfo& info() const { return info_; }
  // If set, the connection has ended, and its owner must destroy it.
  const std::optional<Error>& failure() const { return failure_; }
  void fail(Errc code, std::string_view why, int sys_errno = 0);

  // Writes some of the outgoing bytes. Returns false if the socket accepted none.
  bool send();
  // Whether send() would write more without another event of the socket.
  bool can_send() const { return !is_full_ && login_.size() + (logged_in_ ? out_.size() : 0) > 0; }
  // Appends a PING. They are numbered from 1, and answered in their order.
  void ping();
  uint64_t pings() const { return pings_; }
  uint64_t pongs() const { return pongs_; }
  // Call this at each ping interval. Sends a PING, or fails if the server has ignored `max_pings_out` of them.
  void check_life(int max_pings_out);
  // What ClientLink::bulk_bytes() has grown by since the last call.
  uint64_t take_bulk_bytes();
  // Grows as the server's TCP stack acknowledges bytes.
  uint64_t bytes_delivered() const {
    // A Unix socket counts its own overhead as unsent, so the result can also shrink.
    return written_ - std::min<uint64_t>(written_, stream_->held_bytes() + stream_->unsent_bytes());
  }

 private:
  std::span<std::byte> on_alloc() override { return inbound_.alloc(area_); }
  void on_read(size_t n) override;
  void on_writable() override;
  void on_end(int sys_errno, uint16_t code, std::string_view why) override;
  // Handles anything but a message.
  void handle(proto::LeafEvent event);
  void handle_error(std::string_view text);
  void answer_ping();
  WireText& text() { return logged_in_ ? out_ : login_; }
  bool write(WireText& text);

  const std::unique_ptr<net::ByteStream> stream_;
  proto::LeafInfo info_;
  Events& events_;
  WireText& out_;
  WireText login_;
  const size_t max_message_;
  ReadArea area_;
  Inbound inbound_;
  proto::LeafParser parser_;
  bool logged_in_ = false;
  bool is_full_ = false;  // until on_writable()
  std::optional<Error> failure_;
  std::optional<Error> last_words_;  // an -ERR after which nothing has arrived
  uint64_t pings_ = 0, pongs_ = 0;
  int pings_out_ = 0;
  uint64_t written_ = 0;
  uint64_t bulk_read_ = 0, bulk_delivered_ = 0;  // the state of take_bulk_bytes()
  uint64_t pong_ends_ = 0;  // the value of written_ at which our last PONG is sent
};

}  // namespace pipit

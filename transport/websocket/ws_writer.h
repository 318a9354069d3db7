// WsWriter: the outgoing half of a WebSocket: frames, control frames between them, compression.
//
// I1  A data frame that has begun is finished before anything else: owed_ first (the rest of its
//     head), then frame_left_ bytes of what write() shows next.
// I2  control_ holds whole control frames that wait for the end of that frame. Bounded: what waits
//     longer is pongs, and of pongs only the last counts.
// I3  Of a compressed message the last byte is not taken before the kernel has all of it (tail_):
//     the caller goes on waiting, and his deadlines go on counting.
// I4  packet_start_ holds the taken bytes of an MQTT packet whose size is not known yet. No frame is open then.
// I5  An MQTT packet that is too large to compress at once takes several messages. packet_left_ counts its remaining bytes.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "transport/byte_stream.h"
#include "transport/free_text.h"
#include "transport/platform/iovec.h"
#include "transport/websocket/ws_scratch.h"

namespace pipit::net {

inline size_t size_of(std::span<const iovec> parts) {
  size_t total = 0;
  for (const iovec& part : parts) total += part.iov_len;
  return total;
}

class WsWriter {
 public:
  struct Rules {
    bool compression = false;
    int window_bits = 15;
    bool browser = false;
    bool tested_browser = false;  // implies `browser`
    // The bytes are MQTT packets, and each gets its own frame. Excludes `browser`.
    bool frame_per_packet = false;
  };
  // True for the browsers that are tested with messages above nats-server's 4 KiB, and with fragments of compressed ones.
  static bool is_tested_browser(std::string_view user_agent);

  WsWriter(ByteStream& below, WsScratch::Impl& scratch) : below_(&below), scratch_(scratch) {}
  void write_to(ByteStream& below) { below_ = &below; }
  void set_rules(const Rules& rules) { rules_ = rules; }

  size_t write(std::span<const iovec> parts);
  bool compresses() const { return rules_.compression; }
  // Bytes that go out before all frames: the answer to the handshake.
  void write_raw(std::string_view bytes);
  // Queues a whole control frame. flush() sends it.
  void control(std::string_view frame);
  // Sends what is owed and waiting, as far as possible. True if nothing of ours is left to send.
  bool flush();
  // The last frame, with this payload, unless a data frame is half sent.
  void close(std::string_view payload);
  size_t held_bytes() const { return owed_.size() + control_.size(); }
  size_t buffer_bytes() const { return text_memory(owed_); }

 private:
  struct Cursor;
  using Form = WsCompressed::Form;
  size_t write_plain(std::span<const iovec> parts);
  size_t write_compressed(Cursor& cursor, size_t total);
  size_t write_packets(Cursor& cursor, size_t total);
  bool complete_packet_start(const Cursor& cursor);
  // `sent`: the bytes of the burst before the frame.
  size_t frame_limit(size_t sent) const;
  size_t write_burst(std::span<const iovec> parts, size_t total);
  size_t account(size_t taken);
  std::string_view compressed(std::span<const iovec> text, size_t size, Form form);
  void deflate(std::string_view text, std::string& out);
  void frame_packets(WsCompressed::Entry& entry);
  static void frame(WsCompressed::Entry& entry);

  ByteStream* below_;
  WsScratch::Impl& scratch_;
  Rules rules_;
  std::string owed_, control_;
  uint64_t frame_left_ = 0;
  int64_t drained_ns_ = 0;    // monotonic: the burst's last write; negative: it was blocked
  uint32_t burst_bytes_ = 0;  // written since the last pause, up to the size of the largest message
  uint32_t packet_left_ = 0;
  bool tail_ = false;
  uint8_t packet_start_size_ = 0;
  std::array<char, 4> packet_start_{};
};

}  // namespace pipit::net

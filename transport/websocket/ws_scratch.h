// What the WebSockets of one loop share: memory that each needs only while it is at work.
//
// Buffers are taken out and given back, because a callback of one stream may lead into another.
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "transport/platform/iovec.h"
#include "transport/websocket/fast_deflate.h"
#include "transport/websocket/ws_deflate.h"
#include "transport/websocket/ws_stream.h"

namespace pipit::net {

// Texts that were compressed in this turn, and their frames. Streams that write equal texts, such as those of the
// pages of one application, get the same frames. Comparing costs a hundredth of compressing.
class WsCompressed {
 public:
  // One message in a single frame or in fragments, or a message for each MQTT packet.
  enum class Form : uint8_t { one_frame, fragments, packets };
  struct Entry {
    std::string text, frames;
    size_t begin = 0;  // of the frames, which end with the string
    int window_bits = 0;
    Form form = Form::one_frame;

    std::string_view bytes() const { return std::string_view(frames).substr(begin); }
  };

  const Entry* find(std::span<const iovec> parts, size_t size, int window_bits, Form form) const {
    for (size_t i = 0; i < std::min(next_, entries_.size()); ++i) {
      const Entry& entry = entries_[i];
      if (entry.text.size() == size && entry.window_bits == window_bits && entry.form == form &&
          is_text(parts, entry.text.data()))
        return &entry;
    }
    return nullptr;
  }
  // Adds an entry for this text, in place of the oldest one. The caller has to make its frames.
  Entry& add(std::span<const iovec> parts, size_t size, int window_bits, Form form) {
    Entry& entry = entries_[next_++ % entries_.size()];
    entry.text.clear();
    entry.text.reserve(size);
    for (const iovec& part : parts)
      entry.text.append(static_cast<const char*>(part.iov_base), part.iov_len);
    entry.window_bits = window_bits;
    entry.form = form;
    return entry;
  }
  // One entry keeps its memory for the next turn.
  void forget() {
    for (size_t i = 0; i < std::min(next_, entries_.size()); ++i) {
      entries_[i].text.clear();
      if (i > 0 && entries_[i].text.capacity() > kKept) entries_[i] = {};
    }
    next_ = 0;
  }

 private:
  static constexpr size_t kKept = 16 * 1024;

  static bool is_text(std::span<const iovec> parts, const char* text) {
    for (const iovec& part : parts) {
      if (std::memcmp(part.iov_base, text, part.iov_len) != 0) return false;
      text += part.iov_len;
    }
    return true;
  }

  // More than applications whose pages are flushed in one turn.
  std::array<Entry, 16> entries_;
  size_t next_ = 0;
};

// One part of what a stream hands on at a time.
struct WsPart {
  enum class Whose : uint8_t { owed, control, head, caller };
  Whose whose;
  uint64_t behind;  // bytes of its frame that follow
};

struct WsScratch::Impl {
  static constexpr size_t kInflatersKept = 4;
  // A buffer that one large message blew up is not kept.
  static constexpr size_t kBufferKept = 1 << 20;
  // An incomplete head is all that a stranger costs, besides 1.8 KiB for the connection. Those over kShortHead share
  // kLongHeads, and at most half of `most_heads`.
  static constexpr size_t kShortHead = 6 * 1024, kLongHeads = 16 << 20;

  std::unique_ptr<WsInflater> take_inflater() {
    if (inflaters.empty()) return std::make_unique<WsInflater>();
    std::unique_ptr<WsInflater> one = std::move(inflaters.back());
    inflaters.pop_back();
    one->reset();
    return one;
  }
  void give(std::unique_ptr<WsInflater> inflater) {
    if (inflater && inflaters.size() < kInflatersKept) inflaters.push_back(std::move(inflater));
  }
  std::string take_input() { return std::exchange(input, {}); }
  void give_input(std::string buffer) {
    if (buffer.capacity() <= kBufferKept) input = std::move(buffer);
  }

  std::vector<uint8_t> take_packed() { return std::exchange(packed, {}); }
  void give_packed(std::vector<uint8_t> buffer) {
    if (buffer.capacity() > packed.capacity() && buffer.capacity() <= kBufferKept)
      packed = std::move(buffer);
  }

  std::vector<std::unique_ptr<WsInflater>> inflaters;
  std::unique_ptr<FastDeflate> deflater;  // once something was compressed
  std::string request;                    // the head of an upgrade request being read
  size_t heads_held = 0;                  // bytes that streams hold of incomplete heads
  size_t long_heads = 0;                  // of them, those of heads over kShortHead
  size_t most_heads = SIZE_MAX;           // for heads_held
  std::string input;            // what was read behind compressed bytes, on its way to the handler
  std::vector<uint8_t> packed;  // of one incoming message, to be inflated
  std::string heads;            // of the frames of one write
  std::vector<iovec> parts, message_parts;
  std::vector<WsPart> meanings;  // of `parts`
  WsCompressed compressed;
  uint64_t deflated = 0;  // messages
};

}  // namespace pipit::net

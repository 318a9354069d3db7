#include "transport/websocket/ws_writer.h"

#include <algorithm>
#include <optional>

#include "transport/free_text.h"
#include "transport/platform/clock.h"
#include "transport/websocket/ws_frame.h"

namespace pipit::net {
namespace {

// nats-server's figures.
constexpr size_t kBrowserFrame = 4096;
constexpr size_t kCompressAbove = 64;
// Each message is an event in the page, but the page sees nothing of an incomplete one. At 2 KB a second, this size still
// arrives within the 25 s of silence that the browser SDK allows. Larger messages save little more CPU time.
constexpr size_t kLargeBrowserMessage = 40 * 1024;
// After a pause this long, a burst begins with small messages again, so that a page on a slow link can show its start early.
constexpr int64_t kBurstPauseNs = 100'000'000;
constexpr int64_t kBlocked = -1;
// Text of one compressed message, an eighth more if that is all: what the stream has to hold for a slow reader is
// bounded.
constexpr size_t kCompressAtOnce = 256 * 1024;
constexpr size_t kMaxCompressAtOnce = kCompressAtOnce + kCompressAtOnce / 8;
// In front of what is compressed, for the head of the usual, only frame.
constexpr size_t kHeadRoom = 10;
// Control frames that wait for a slow reader.
constexpr size_t kControlMax = 4096;
// Bounds the frames that are prepared in vain when the socket is nearly full.
constexpr size_t kPacketsAtOnce = 2048;

iovec part_of(std::string_view bytes) { return {const_cast<char*>(bytes.data()), bytes.size()}; }

// How many of `size` bytes go into the next compressed message. It leaves no tiny rest.
size_t compress_step(size_t size) { return size > kMaxCompressAtOnce ? kCompressAtOnce : size; }

void drop_front(std::string& bytes, size_t count) {
  if (count < bytes.size())
    bytes.erase(0, count);
  else
    free_text(bytes);  // an idle stream holds no buffer
}

}  // namespace

// Walks over a caller's parts.
struct WsWriter::Cursor {
  std::span<const iovec> parts;
  size_t offset = 0;  // into parts[0]

  // Appends the next `count` bytes to `out`. Requires: there are as many.
  void take(size_t count, std::vector<iovec>& out) {
    while (count > 0) {
      const iovec& part = parts.front();
      size_t size = std::min(count, part.iov_len - offset);
      if (size > 0) out.push_back({static_cast<char*>(part.iov_base) + offset, size});
      skip(size);
      count -= size;
    }
  }
  void skip(size_t count) {
    offset += count;
    while (!parts.empty() && offset >= parts.front().iov_len) {
      offset -= parts.front().iov_len;
      parts = parts.subspan(1);
    }
  }
  std::optional<char> take_byte() {
    skip(0);  // past empty parts
    if (parts.empty()) return std::nullopt;
    return static_cast<const char*>(parts.front().iov_base)[offset++];
  }
  // The size of the MQTT packet that begins with `start` and continues here, or 0 if its fixed header is incomplete.
  size_t packet_size(std::string_view start = {}) const {
    constexpr size_t kMaxLengthBytes = 4;
    Cursor ahead = *this;
    size_t body_size = 0;
    for (size_t i = 0;; ++i) {
      const std::optional<char> next = i < start.size() ? start[i] : ahead.take_byte();
      if (!next) return 0;
      if (i == 0) continue;
      const auto byte = static_cast<uint8_t>(*next);
      body_size |= size_t{byte & 0x7fU} << (7 * (i - 1));
      if (byte < 0x80 || i == kMaxLengthBytes) return i + 1 + body_size;
    }
  }
  // The total size of the next MQTT packets that fit whole into `room` bytes.
  size_t whole_packets_size(size_t room) const {
    Cursor ahead = *this;
    size_t size = 0;
    while (true) {
      const size_t next = ahead.packet_size();
      if (next == 0 || next > room - size) return size;
      ahead.skip(next);
      size += next;
    }
  }
};

// On iOS these browsers use Apple's WebSocket library, and are named "CriOS/" and "FxiOS/".
bool WsWriter::is_tested_browser(std::string_view user_agent) {
  return user_agent.find("Chrome/") != std::string_view::npos ||
         user_agent.find("Firefox/") != std::string_view::npos;
}

size_t WsWriter::frame_limit(size_t sent) const {
  if (!rules_.browser) return SIZE_MAX;
  if (!rules_.tested_browser) return kBrowserFrame;
  return std::clamp(sent, kBrowserFrame, kLargeBrowserMessage);
}

size_t WsWriter::write_burst(std::span<const iovec> parts, size_t total) {
  const int64_t now_ns = monotonic_clock_ns();
  if (drained_ns_ != kBlocked && now_ns - drained_ns_ > kBurstPauseNs) burst_bytes_ = 0;
  const size_t done = write_plain(parts);
  // A trickle of small messages is no burst.
  if (total > kBrowserFrame || drained_ns_ == kBlocked) {
    burst_bytes_ = static_cast<uint32_t>(std::min(burst_bytes_ + done, kLargeBrowserMessage));
    drained_ns_ = done == total ? now_ns : kBlocked;
  }
  return done;
}

size_t WsWriter::write(std::span<const iovec> parts) {
  const size_t total = size_of(parts);
  if (total == 0) return 0;
  Cursor cursor{parts};
  if (rules_.compression) return write_compressed(cursor, total);
  if (rules_.frame_per_packet) return write_packets(cursor, total);
  return rules_.tested_browser ? write_burst(parts, total) : write_plain(parts);
}

// Passes write_plain() only packets whose size is known. The frame of the last one may continue in the next write.
size_t WsWriter::write_packets(Cursor& cursor, size_t total) {
  size_t done = 0;
  while (done < total && complete_packet_start(cursor)) {
    size_t size = static_cast<size_t>(frame_left_);
    Cursor ahead = cursor;
    ahead.skip(size);
    for (size_t i = 0; i < kPacketsAtOnce; ++i) {
      const size_t packet_size = ahead.packet_size();
      if (packet_size == 0) break;
      ahead.skip(packet_size);
      size += packet_size;
    }
    if (size == 0) break;
    size = std::min(size, total - done);
    std::vector<iovec>& packets = scratch_.message_parts;
    packets.clear();
    cursor.take(size, packets);
    const size_t count = write_plain(packets);
    done += count;
    if (count < size) return done;
  }
  // The rest is an incomplete fixed header. Refusing it would make the caller wait for room that the socket already has.
  while (const std::optional<char> byte = cursor.take_byte())
    packet_start_[packet_start_size_++] = *byte;
  return total;
}

// Opens the frame of the packet in packet_start_, if there is one. False: its size is still unknown.
bool WsWriter::complete_packet_start(const Cursor& cursor) {
  const std::string_view start(packet_start_.data(), packet_start_size_);
  if (start.empty()) return true;
  const size_t size = cursor.packet_size(start);
  if (size == 0) return false;
  char head[kHeadRoom];
  owed_.append(head, write_ws_head(head, kWsFin | kWsBinary, size)).append(start);
  frame_left_ = size - start.size();
  packet_start_size_ = 0;
  return true;
}

size_t WsWriter::write_plain(std::span<const iovec> parts) {
  using Whose = WsPart::Whose;
  std::vector<iovec>& out = scratch_.parts;
  std::vector<WsPart>& meanings = scratch_.meanings;
  std::string& heads = scratch_.heads;
  out.clear();
  meanings.clear();
  heads.clear();
  const auto add = [&](iovec part, Whose whose, uint64_t behind) {
    out.push_back(part);
    meanings.push_back({whose, behind});
  };
  Cursor cursor{parts};
  const auto take = [&](size_t size, uint64_t frame) {
    cursor.take(size, out);
    while (meanings.size() < out.size())
      meanings.push_back({Whose::caller, frame -= out[meanings.size()].iov_len});
  };

  if (!owed_.empty()) add(part_of(owed_), Whose::owed, 0);
  const size_t total = size_of(parts);
  take(static_cast<size_t>(std::min<uint64_t>(frame_left_, total)), frame_left_);
  if (frame_left_ <= total && !control_.empty()) add(part_of(control_), Whose::control, 0);
  size_t rest = size_of(cursor.parts) - cursor.offset;
  const bool is_per_packet = rules_.frame_per_packet;
  const size_t most_frames = is_per_packet ? kPacketsAtOnce : rest / frame_limit(0) + 1;
  heads.reserve(most_frames * 10);  // iovecs point into it
  while (rest > 0) {
    const size_t frame_size = is_per_packet
                                  ? cursor.packet_size()
                                  : std::min(rest, frame_limit(burst_bytes_ + total - rest));
    const size_t size = std::min(rest, frame_size);
    char* head = heads.data() + heads.size();
    heads.resize(heads.size() + 10);
    add({head, write_ws_head(head, kWsFin | kWsBinary, frame_size)}, Whose::head, frame_size);
    take(size, frame_size);
    rest -= size;
  }
  return account(below_->write(out));
}

// Counts how many of the `taken` bytes of scratch_.parts that have left were the caller's.
size_t WsWriter::account(size_t taken) {
  size_t done = 0;
  for (size_t i = 0; i < scratch_.parts.size() && taken > 0; ++i) {
    const iovec& part = scratch_.parts[i];
    const std::string_view bytes(static_cast<const char*>(part.iov_base), part.iov_len);
    const size_t count = std::min(taken, bytes.size());
    taken -= count;
    const WsPart& meaning = scratch_.meanings[i];
    switch (meaning.whose) {
      case WsPart::Whose::owed:
        drop_front(owed_, count);
        break;
      case WsPart::Whose::control:
        owed_ = std::string(bytes.substr(count));
        free_text(control_);
        break;
      case WsPart::Whose::head:
        owed_ = std::string(bytes.substr(count));
        frame_left_ = meaning.behind;
        break;
      case WsPart::Whose::caller:
        done += count;
        frame_left_ = meaning.behind + bytes.size() - count;
        break;
    }
  }
  return done;
}

size_t WsWriter::write_compressed(Cursor& cursor, size_t total) {
  if (!complete_packet_start(cursor)) return write_packets(cursor, total);
  size_t done = 0;
  if (frame_left_ > 0) {
    std::vector<iovec>& first = scratch_.message_parts;
    first.clear();
    size_t size = static_cast<size_t>(std::min<uint64_t>(frame_left_, total));
    cursor.take(size, first);
    done = write_plain(first);
    if (done < size) return done;
  }
  if (!owed_.empty() && !flush()) return done;
  if (tail_) {
    tail_ = false;
    cursor.skip(1);
    ++done;
  }
  while (done < total) {
    const size_t rest = total - done;
    if (rules_.frame_per_packet && packet_left_ == 0 && cursor.packet_size() > kMaxCompressAtOnce)
      packet_left_ = static_cast<uint32_t>(cursor.packet_size());
    size_t size = compress_step(rest);
    Form form = rules_.tested_browser ? Form::fragments : Form::one_frame;
    if (packet_left_ > 0) {
      size = compress_step(std::min<size_t>(packet_left_, rest));
      packet_left_ -= static_cast<uint32_t>(size);
    } else if (rules_.frame_per_packet) {
      size = cursor.whole_packets_size(std::min(rest, kMaxCompressAtOnce));
      // Only an uncompressed frame can begin before its packet is complete.
      if (size == 0 || rest <= kCompressAbove) return done + write_packets(cursor, rest);
      form = Form::packets;
    }
    std::vector<iovec>& message = scratch_.message_parts;
    message.clear();
    cursor.take(size, message);
    if (size <= kCompressAbove && !rules_.frame_per_packet) return done + write_plain(message);
    const std::string_view frames = compressed(message, size, form);
    size_t whole = control_.size() + frames.size();
    iovec out[] = {part_of(control_), part_of(frames)};
    size_t taken = below_->write(out);
    if (taken < whole) {
      owed_ = std::move(control_);
      owed_ += frames;
      free_text(control_);
      drop_front(owed_, taken);
      tail_ = true;
      return done + size - 1;
    }
    free_text(control_);
    done += size;
  }
  return done;
}

// The compressed frames of `text`. Valid until the next call for any stream of the loop.
std::string_view WsWriter::compressed(std::span<const iovec> text, size_t size, Form form) {
  WsCompressed& known = scratch_.compressed;
  if (const auto* same = known.find(text, size, rules_.window_bits, form)) return same->bytes();
  WsCompressed::Entry& entry = known.add(text, size, rules_.window_bits, form);
  if (form == Form::packets) {
    frame_packets(entry);
  } else {
    entry.frames.assign(kHeadRoom, '\0');
    deflate(entry.text, entry.frames);
    frame(entry);
  }
  return entry.bytes();
}

void WsWriter::deflate(std::string_view text, std::string& out) {
  if (!scratch_.deflater) scratch_.deflater = std::make_unique<FastDeflate>();
  scratch_.deflater->run(text, rules_.window_bits, out);
  ++scratch_.deflated;
}

// The packets of a write share one entry. With an entry for each, a long write would evict its own start before the next
// stream asks for it, and the entries of all other streams too.
void WsWriter::frame_packets(WsCompressed::Entry& entry) {
  std::string& frames = entry.frames;
  frames.clear();
  entry.begin = 0;
  for (std::string_view rest = entry.text; !rest.empty();) {
    const std::string_view packet = rest.substr(0, Cursor{}.packet_size(rest));
    rest.remove_prefix(packet.size());
    const size_t begin = frames.size();
    uint8_t first = kWsFin | kWsBinary;
    if (packet.size() > kCompressAbove) {
      deflate(packet, frames);
      first |= kWsRsv1;
    } else {
      frames += packet;
    }
    char head[kHeadRoom];
    frames.insert(begin, head, write_ws_head(head, first, frames.size() - begin));
  }
}

// Puts heads into the compressed bytes that lie after kHeadRoom.
void WsWriter::frame(WsCompressed::Entry& entry) {
  std::string& bytes = entry.frames;
  const size_t size = bytes.size() - kHeadRoom;
  char head[kHeadRoom];
  if (entry.form == Form::one_frame || size <= kBrowserFrame) {
    const size_t head_size = write_ws_head(head, kWsFin | kWsRsv1 | kWsBinary, size);
    entry.begin = kHeadRoom - head_size;
    bytes.replace(entry.begin, head_size, head, head_size);
    return;
  }
  std::string frames;
  frames.reserve(size + (size / kBrowserFrame + 1) * 4);
  for (size_t at = 0; at < size; at += kBrowserFrame) {
    size_t length = std::min(size - at, kBrowserFrame);
    int first = at == 0 ? kWsRsv1 | kWsBinary : kWsContinuation;
    if (at + length == size) first |= kWsFin;
    frames.append(head, write_ws_head(head, static_cast<uint8_t>(first), length));
    frames.append(bytes, kHeadRoom + at, length);
  }
  bytes = std::move(frames);
  entry.begin = 0;
}

void WsWriter::write_raw(std::string_view bytes) {
  iovec part = part_of(bytes);
  owed_ = bytes.substr(below_->write({&part, 1}));
}

void WsWriter::control(std::string_view frame) {
  if (control_.size() + frame.size() > kControlMax) {
    flush();
    if (control_.size() + frame.size() > kControlMax) free_text(control_);
  }
  control_.append(frame);
}

bool WsWriter::flush() {
  bool between = frame_left_ == 0;
  if (owed_.empty() && (control_.empty() || !between)) return owed_.empty();
  iovec parts[] = {part_of(owed_), part_of(between ? control_ : std::string_view())};
  size_t taken = below_->write(parts);
  size_t count = std::min(taken, owed_.size());
  drop_front(owed_, count);
  taken -= count;
  if (!owed_.empty()) return false;
  if (!between || control_.empty()) return true;
  if (taken == 0) return false;
  if (taken < control_.size()) owed_ = control_.substr(taken);
  free_text(control_);
  return owed_.empty();
}

void WsWriter::close(std::string_view payload) {
  if (frame_left_ > 0) return free_text(owed_);
  char head[10];
  std::string frame(head, write_ws_head(head, kWsFin | kWsClose, payload.size()));
  frame.append(payload);
  iovec parts[] = {part_of(owed_), part_of(control_), part_of(frame)};
  below_->write(parts);
  free_text(owed_);
  free_text(control_);
}

}  // namespace pipit::net

#include "server/parts/leaf/compressed_stream.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "transport/free_text.h"

namespace pipit {
namespace {

// Snappy looks no further back, so larger chunks would be no smaller.
constexpr size_t kWrittenChunk = size_t{64} * 1024;

}  // namespace

CompressedStream::CompressedStream(std::unique_ptr<net::ByteStream> below, size_t untrusted_max)
    : below_(std::move(below)), max_chunk_(std::min(untrusted_max, js::archive::kS2ChunkMax)) {}

void CompressedStream::start(net::StreamHandler* handler) {
  handler_ = handler;
  below_->start(this);
}

void CompressedStream::close(uint16_t code, std::string_view why) {
  ended_ = true;
  below_->close(code, why);
}

// ---- Writing.

size_t CompressedStream::write(std::span<const iovec> parts) {
  size_t taken = 0;
  std::string gathered;
  for (const iovec& part : parts) {
    std::string_view rest(static_cast<const char*>(part.iov_base), part.iov_len);
    while (!rest.empty()) {
      if (!unsent_.empty()) {
        starved_ = true;
        return taken;
      }
      const std::string_view piece = rest.substr(0, kWrittenChunk - gathered.size());
      gathered += piece;
      rest.remove_prefix(piece.size());
      taken += piece.size();
      if (gathered.size() < kWrittenChunk) continue;
      write_chunk(gathered);
      gathered.clear();
    }
  }
  if (!gathered.empty()) write_chunk(gathered);
  return taken;
}

void CompressedStream::write_chunk(std::string_view bytes) {
  if (!std::exchange(begun_, true)) unsent_ = js::archive::kS2Begin;
  js::archive::append_s2_chunk(bytes, compressing_, unsent_);
  flush();
  if (!unsent_.empty()) starved_ = true;  // a link that closes waits for on_writable()
}

void CompressedStream::flush() {
  const iovec part{unsent_.data(), unsent_.size()};
  unsent_.erase(0, below_->write({&part, 1}));
  if (unsent_.empty()) net::free_text(unsent_);
}

void CompressedStream::on_writable() {
  if (!unsent_.empty()) flush();
  if (unsent_.empty() && std::exchange(starved_, false)) handler_->on_writable();
}

// ---- Reading.

// The handler's buffer serves for the read, so that this stream needs none of its own.
std::span<std::byte> CompressedStream::on_alloc() { return room_ = handler_->on_alloc(); }

void CompressedStream::on_read(size_t n) {
  has_received_ |= n > 0;
  received_.append(reinterpret_cast<const char*>(room_.data()), n);
  handler_->on_read(0);
  const size_t waiting = received_.size();
  pass_on();
  if (received_.size() == waiting) partial_bytes_ += n;
}

void CompressedStream::pause_reading() {
  paused_ = true;
  below_->pause_reading();
}

void CompressedStream::resume_reading() {
  paused_ = false;
  pass_on();
}

void CompressedStream::pass_on() {
  if (std::exchange(passing_, true)) return;
  while (!paused_ && !ended_ && (decoded_at_ < decoded_.size() || decode_chunk())) {
    if (decoded_.empty()) continue;
    const std::span<std::byte> room = handler_->on_alloc();
    const size_t count = std::min(room.size(), decoded_.size() - decoded_at_);
    std::memcpy(room.data(), decoded_.data() + decoded_at_, count);
    decoded_at_ += count;
    handler_->on_read(count);
  }
  passing_ = false;
  if (paused_ || ended_) return;
  received_.erase(0, std::exchange(received_at_, 0));
  if (received_.empty()) net::free_text(received_);
  net::free_text(decoded_);
  decoded_at_ = 0;
  below_->resume_reading();
}

// False: the next chunk is not complete, or the stream has ended.
bool CompressedStream::decode_chunk() {
  constexpr size_t kHead = js::archive::S2Decoder::kHeadSize;
  const std::string_view rest = std::string_view(received_).substr(received_at_);
  if (rest.size() < kHead) return false;
  const Result<size_t> size = decoder_.read_head(rest, max_chunk_);
  if (!size) return fail(size.error().text);
  if (rest.size() < kHead + size.value()) return false;
  received_at_ += kHead + size.value();
  decoded_at_ = 0;
  const Result<void> read = decoder_.read_body(rest.substr(kHead, size.value()), decoded_);
  return read.ok() || fail(read.error().text);
}

bool CompressedStream::fail(const std::string& why) {
  below_->pause_reading();
  on_end(EPROTO, 0, "the compressed stream is not valid: " + why);
  return false;
}

void CompressedStream::on_end(int sys_errno, uint16_t code, std::string_view why) {
  if (!std::exchange(ended_, true)) handler_->on_end(sys_errno, code, why);
}

}  // namespace pipit

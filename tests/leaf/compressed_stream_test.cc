// Proves that a compressed link sends its last chunk before it closes, although the socket takes it late.
#include "server/parts/leaf/compressed_stream.h"

#include <doctest/doctest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "transport/memory_stream.h"

namespace compressed_stream_test {

using namespace pipit;

constexpr size_t kChunkMax = size_t{64} * 1024;

// A compressed stream, the socket below it, and what it has reported.
struct End final : net::StreamHandler {
  explicit End(std::unique_ptr<net::MemoryStream> below = std::make_unique<net::MemoryStream>())
      : socket(*below), stream(std::move(below), kChunkMax) {
    stream.set_compressing(true);
    stream.start(this);
  }
  std::span<std::byte> on_alloc() override { return std::as_writable_bytes(std::span(room)); }
  void on_read(size_t count) override { read.append(room.data(), count); }
  void on_writable() override { ++writable; }
  void on_end(int, uint16_t, std::string_view why) override { FAIL(std::string(why)); }

  net::MemoryStream& socket;
  CompressedStream stream;
  std::array<char, 256> room{};
  std::string read;
  int writable = 0;
};

TEST_CASE("a chunk that the socket has not taken is held, and reported when it has left") {
  End sender, receiver;
  std::string last_words = "-ERR 'Authorization Violation'\r\n";
  const iovec part{last_words.data(), last_words.size()};
  sender.socket.allow(5);
  CHECK(sender.stream.write({&part, 1}) == last_words.size());
  // A link that closes waits while bytes are held, and checks again at on_writable().
  CHECK(sender.stream.held_bytes() > 0);
  sender.socket.allow(5);
  CHECK(sender.writable == 0);
  sender.socket.allow(kChunkMax);
  CHECK(sender.writable == 1);
  CHECK(sender.stream.held_bytes() == 0);
  receiver.socket.feed(sender.socket.written());
  CHECK(receiver.read == last_words);
}

}  // namespace compressed_stream_test

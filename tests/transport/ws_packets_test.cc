// Proves that an MQTT client that is not a browser gets each packet in its own WebSocket frame, wherever the writes of the
// server and of the socket end.
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/transport/ws_peer.h"
#include "transport/websocket/ws_deflate.h"
#include "transport/websocket/ws_frame.h"

namespace ws_packets_test {

using namespace pipit::net;
using Packets = std::vector<std::string>;

namespace {

constexpr std::string_view kMqtt = "Sec-WebSocket-Protocol: mqtt\r\n";

// The header fields of a client without compression, and of one that offers it.
const std::string kClients[] = {
    std::string(kMqtt), std::string(kMqtt) + "Sec-WebSocket-Extensions: permessage-deflate\r\n"};

WsPeer::Setup with_mqtt() {
  WsPeer::Setup setup;
  setup.rules.mqtt = true;
  setup.rules.compression = true;
  return setup;
}

std::string packet(size_t body_size) {
  std::string bytes = "0";  // PUBLISH
  size_t rest = body_size;
  for (; rest >= 0x80; rest >>= 7U) bytes += static_cast<char>(rest | 0x80U);
  bytes += static_cast<char>(rest);
  return bytes + std::string(body_size, '\xff');
}

std::string joined(const Packets& packets) {
  std::string bytes;
  for (const std::string& one : packets) bytes += one;
  return bytes;
}

Packets data_frames(WsPeer& peer, size_t expected_pongs = 0) {
  Packets payloads;
  size_t pongs = 0;
  while (const auto frame = peer.take()) {
    REQUIRE(frame->fin);
    if (frame->op == kWsPong)
      ++pongs;
    else if (frame->rsv != 0)
      payloads.push_back(pipit::test::inflate_message(frame->payload).value());
    else
      payloads.push_back(frame->payload);
  }
  CHECK(pongs == expected_pongs);
  CHECK(peer.wire->written().empty());
  return payloads;
}

// Writes `bytes` in two parts with an empty one between them.
size_t write_parts(WsPeer& peer, std::string bytes) {
  const size_t half = bytes.size() / 2;
  const std::vector<iovec> parts{
      {bytes.data(), half}, {bytes.data(), 0}, {bytes.data() + half, bytes.size() - half}};
  return peer.stream->write(parts);
}

class WriteCounter final : public ByteStream {
 public:
  explicit WriteCounter(std::unique_ptr<ByteStream> below, int& writes)
      : below_(std::move(below)), writes_(writes) {}
  size_t write(std::span<const iovec> parts) override {
    ++writes_;
    return below_->write(parts);
  }
  void pause_reading() override { below_->pause_reading(); }
  void resume_reading() override { below_->resume_reading(); }
  void start(StreamHandler* handler) override { below_->start(handler); }
  void close(uint16_t code, std::string_view why) override { below_->close(code, why); }
  const PeerAddress& peer() const override { return below_->peer(); }

 private:
  std::unique_ptr<ByteStream> below_;
  int& writes_;
};

}  // namespace

TEST_CASE("MQTT packets of all sizes get their own frames, in one write") {
  int writes = 0;
  WsPeer peer(with_mqtt());
  peer.upgrade(kMqtt);
  peer.stream->wrap_below_frames([&writes](std::unique_ptr<ByteStream> below) {
    return std::make_unique<WriteCounter>(std::move(below), writes);
  });
  Packets packets;
  for (const size_t size : {0U, 1U, 123U, 124U, 127U, 128U, 16383U, 16384U, 65532U, 2097152U, 0U})
    packets.push_back(packet(size));
  const std::string bytes = joined(packets);
  CHECK(write_parts(peer, bytes) == bytes.size());
  CHECK(writes == 1);
  CHECK((data_frames(peer) == packets));
}

TEST_CASE(
    "with compression, each MQTT packet is compressed by itself, and all leave in one write") {
  if (!kDeflateBuilt) return;
  int writes = 0;
  WsPeer peer(with_mqtt());
  peer.upgrade(kClients[1]);
  peer.stream->wrap_below_frames([&writes](std::unique_ptr<ByteStream> below) {
    return std::make_unique<WriteCounter>(std::move(below), writes);
  });
  const Packets packets{packet(0), packet(62), packet(63), packet(200'000), packet(63), packet(1)};
  const std::string bytes = joined(packets);
  CHECK(write_parts(peer, bytes) == bytes.size());
  CHECK(writes == 1);
  CHECK(peer.wire->written().size() < bytes.size() / 10);
  CHECK((data_frames(peer) == packets));
}

TEST_CASE(
    "MQTT clients that get the same packets share their compression, but not with a browser") {
  if (!kDeflateBuilt) return;
  Packets packets;
  for (size_t size = 100; size < 200; ++size) packets.push_back(packet(size));
  const std::string bytes = joined(packets);
  WsScratch scratch;
  const auto frames_for = [&](const std::string& fields) {
    WsPeer peer(with_mqtt(), &scratch);
    peer.upgrade(fields);
    CHECK(write_parts(peer, bytes) == bytes.size());
    return data_frames(peer);
  };
  for (int round = 0; round < 2; ++round) {
    CHECK((frames_for(kClients[1] + "User-Agent: Mozilla/5.0\r\n") == Packets{bytes}));
    CHECK((frames_for(kClients[1]) == packets));
    CHECK(scratch.messages_deflated() == 1 + packets.size());
  }
}

TEST_CASE("a large MQTT packet is compressed in steps, and shares no message with another") {
  if (!kDeflateBuilt) return;
  WsPeer peer(with_mqtt());
  peer.upgrade(kClients[1]);
  const std::string large = packet(2'000'000), bytes = packet(1) + large + packet(2);
  peer.wire->allow(0);
  size_t done = peer.write(bytes);
  CHECK(done < 300'000);
  peer.wire->allow(bytes.size());
  done += peer.write(bytes.substr(done, 700'000));
  CHECK(done + peer.write(bytes.substr(done)) == bytes.size());
  CHECK(peer.wire->written().size() < bytes.size() / 10);
  const Packets messages = data_frames(peer);
  REQUIRE(messages.size() > 2);
  CHECK(messages.front() == packet(1));
  CHECK(messages.back() == packet(2));
  CHECK((joined(messages) == bytes));
}

TEST_CASE("a long run of MQTT packets is taken whole") {
  for (const std::string& fields : kClients) {
    WsPeer peer(with_mqtt());
    peer.upgrade(fields);
    const Packets packets(6000, packet(58));
    CHECK(write_parts(peer, joined(packets)) == 6000 * 60);
    CHECK((data_frames(peer) == packets));
  }
}

TEST_CASE("a write may end anywhere in the fixed header of an MQTT packet") {
  const Packets packets{packet(0), packet(2097152), packet(0)};
  const std::string bytes = joined(packets);
  for (const std::string& fields : kClients) {
    WsPeer peer(with_mqtt());
    peer.upgrade(fields);
    for (size_t i = 0; i < 8; ++i) CHECK(peer.write(bytes.substr(i, 1)) == 1);
    CHECK(peer.write(bytes.substr(8, bytes.size() - 9)) == bytes.size() - 9);
    CHECK(peer.write(bytes.substr(bytes.size() - 1)) == 1);
    CHECK((data_frames(peer) == packets));
  }
}

TEST_CASE("a slow MQTT client gets whole packets and its pong, and no payload is held for it") {
  const Packets packets{packet(0), packet(130), packet(0), packet(3), packet(200), packet(0)};
  const std::string bytes = joined(packets);
  for (const std::string& fields : kClients)
    for (const size_t write_size : {1U, 2U, 3U, 5U, 67U, 135U, 136U, 150U, 1000U})
      for (const size_t room : {1U, 2U, 3U, 7U, 100U}) {
        CAPTURE(fields);
        CAPTURE(write_size);
        CAPTURE(room);
        WsPeer peer(with_mqtt());
        peer.upgrade(fields);
        size_t done = 0;
        // Like a connection, it stops at a short write and continues only when it is notified that the socket is writable.
        peer.handler.when_writable = [&] {
          while (done < bytes.size()) {
            const std::string piece = bytes.substr(done, write_size);
            const size_t taken = write_parts(peer, piece);
            done += taken;
            if (taken < piece.size()) return;
          }
        };
        peer.wire->allow(0);
        peer.handler.when_writable();
        for (size_t turn = 0; turn < 2 * bytes.size(); ++turn) {
          peer.wire->allow(room);
          if (turn == 2) peer.send({.op = kWsPing, .payload = "p"});
          REQUIRE(peer.stream->held_bytes() < (peer.stream->compresses() ? 100 : 20));
        }
        CHECK((data_frames(peer, 1) == packets));
      }
}

TEST_CASE("browsers and NATS clients get a write as one frame") {
  const Packets packets{packet(1), packet(2)};
  const std::string requests[] = {kClients[0] + "User-Agent: Mozilla/5.0 Chrome/120.0\r\n",
                                  kClients[0] + "User-Agent: Mozilla/5.0 Safari/605.1\r\n",
                                  kClients[1] + "User-Agent: Mozilla/5.0 Chrome/120.0\r\n", ""};
  for (const std::string& fields : requests) {
    CAPTURE(fields);
    WsPeer peer(with_mqtt());
    peer.upgrade(fields);
    peer.write(joined(packets));
    CHECK((data_frames(peer) == Packets{joined(packets)}));
  }
}

}  // namespace ws_packets_test

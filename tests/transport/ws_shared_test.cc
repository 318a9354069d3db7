// Proves that a text which several WebSockets of a loop are sent is compressed once for all that agreed on the
// same, and that each client gets it whole, however little its socket takes at a time.
#include <doctest/doctest.h>

#include "tests/transport/ws_peer.h"
#include "transport/websocket/ws_frame.h"

namespace ws_shared_test {

using namespace pipit::net;
using pipit::test::WsFrame;

namespace {

const std::string kOffer = "Sec-WebSocket-Extensions: permessage-deflate\r\n";
const std::string kBrowser = kOffer + "User-Agent: Mozilla/5.0 (X11) Firefox/115.0\r\n";
const std::string kSafari = kOffer + "User-Agent: Mozilla/5.0 (Mac) Version/17.0 Safari/605.1\r\n";
const std::string kSmallWindow =
    "Sec-WebSocket-Extensions: permessage-deflate; server_max_window_bits=9\r\n";

std::unique_ptr<WsPeer> peer_of(WsScratch& scratch, const std::string& fields) {
  WsPeer::Setup setup;
  setup.rules.compression = true;
  auto peer = std::make_unique<WsPeer>(setup, &scratch);
  peer->upgrade(fields);
  return peer;
}

std::string chatter(size_t size, uint32_t seed = 1) {
  std::string text;
  for (uint32_t i = seed; text.size() < size; i = i * 1664525 + 1013904223)
    text += "word" + std::to_string(i >> 20) + " ";
  text.resize(size);
  return text;
}

// Everything that the frames carry; they are taken off the wire.
std::string carried(WsPeer& peer) {
  std::string all, message;
  bool compressed = false;
  while (auto frame = peer.take()) {
    if (frame->op >= kWsClose) continue;
    if (frame->op != kWsContinuation) compressed = frame->rsv == 4;
    message += frame->payload;
    if (!frame->fin) continue;
    all += compressed ? pipit::test::inflate_message(message).value_or("not deflate") : message;
    message.clear();
  }
  CHECK(peer.wire->written().empty());
  return all;
}

}  // namespace

TEST_CASE("only streams that agreed on compression say that they compress") {
  WsPeer plain;
  plain.upgrade(kOffer);
  CHECK_FALSE(plain.stream->compresses());
  WsScratch scratch;
  CHECK_FALSE(peer_of(scratch, "")->stream->compresses());
  CHECK(peer_of(scratch, kOffer)->stream->compresses());
}

TEST_CASE("a text is compressed once in a turn for each way to agree on it") {
  WsScratch scratch;
  const std::string text = chatter(20000), other = chatter(20000, 2);
  const auto send = [&](const std::string& fields, const std::string& what) {
    const std::unique_ptr<WsPeer> peer = peer_of(scratch, fields);
    // Cut elsewhere for each stream, as their queues are.
    const size_t cut = 1 + scratch.messages_deflated() * 999;
    const iovec parts[] = {{const_cast<char*>(what.data()), cut},
                           {const_cast<char*>(what.data()) + cut, what.size() - cut}};
    CHECK(peer->stream->write(parts) == what.size());
    CHECK(carried(*peer) == what);
    return scratch.messages_deflated();
  };
  CHECK(send(kOffer, text) == 1);
  CHECK(send(kOffer, text) == 1);
  CHECK(send(kSafari, text) == 1);
  CHECK(send(kBrowser, text) == 2);
  CHECK(send(kSmallWindow, text) == 3);
  CHECK(send(kOffer, other) == 4);
  CHECK(send(kOffer, text) == 4);
  CHECK(send(kOffer, other) == 4);
  for (uint32_t i = 0; i < 20; ++i) CHECK(send(kOffer, chatter(100, 100 + i)) == 5 + i);
  scratch.forget_shared();
  CHECK(send(kOffer, text) == 25);
}

TEST_CASE("a shared text arrives whole, whatever each socket takes at a time") {
  const std::string text = chatter(30000), after = "after it";
  for (const std::string& fields : {kOffer, kBrowser, kSafari}) {
    for (size_t step : {7u, 333u, 5000u, 1000000u}) {
      CAPTURE(fields);
      CAPTURE(step);
      WsScratch scratch;
      const std::unique_ptr<WsPeer> quick = peer_of(scratch, fields),
                                    slow = peer_of(scratch, fields);
      const std::string whole = text + after;
      size_t done = 0;
      const auto go = [&] {
        if (done < text.size()) done += slow->write(std::string_view(text).substr(done));
        if (done >= text.size() && done < whole.size())
          done += slow->write(std::string_view(whole).substr(done));
      };
      slow->handler.when_writable = go;
      slow->wire->allow(100);
      go();
      CHECK(quick->write(text) == text.size());
      scratch.forget_shared();
      CHECK(quick->write(after) == after.size());
      bool pinged = false;
      while (done < whole.size() || slow->stream->held_bytes() > 0) {
        if (slow->wire->written().size() > 3000 && !std::exchange(pinged, true))
          slow->send(WsFrame{.op = kWsPing, .payload = "p"});
        const size_t before = slow->wire->written().size();
        slow->wire->allow(step);
        REQUIRE(slow->wire->written().size() > before);
      }
      CHECK(carried(*slow) == whole);
      CHECK(carried(*quick) == whole);
    }
  }
}

}  // namespace ws_shared_test

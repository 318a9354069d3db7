#include "transport/websocket/ws_client_deflate.h"

#include <span>

#include "transport/websocket/fast_deflate.h"
#include "transport/websocket/ws_deflate.h"

namespace pipit::net {
namespace {

constexpr size_t kInflateRoom = 64 * 1024;
constexpr int kClientWindowBits = 15;

}  // namespace

struct WsClientDeflate::State {
  WsInflater inflater;
  FastDeflate deflater;
  std::string compressed;

  bool run(std::span<const uint8_t> input, std::string& out) {
    while (true) {
      const size_t before = out.size();
      out.resize(before + kInflateRoom);
      const WsInflater::Step step =
          inflater.run(input, std::as_writable_bytes(std::span(out)).subspan(before));
      out.resize(before + step.produced);
      if (step.corrupt) return false;
      input = input.subspan(step.consumed);
      if (step.produced < kInflateRoom && (input.empty() || step.consumed == 0)) return true;
    }
  }
};

WsClientDeflate::WsClientDeflate() : state_(std::make_unique<State>()) {}
WsClientDeflate::~WsClientDeflate() = default;

bool WsClientDeflate::inflate(std::string_view piece, bool ends, std::string& out) {
  if (!state_->run({reinterpret_cast<const uint8_t*>(piece.data()), piece.size()}, out))
    return false;
  if (!ends) return true;
  const bool good = state_->run(kDeflateTail, out);
  state_->inflater.reset();
  return good;
}

std::string_view WsClientDeflate::deflate(std::string_view text) {
  state_->compressed.clear();
  state_->deflater.run(text, kClientWindowBits, state_->compressed);
  return state_->compressed;
}

}  // namespace pipit::net

#include "transport/websocket/ws_deflate.h"

#include "pipit_config.h"

#if PIPIT_DEFLATE
#include <zlib.h>

#include <algorithm>
#include <cstdlib>
#include <limits>
#endif

namespace pipit::net {

const bool kDeflateBuilt = PIPIT_DEFLATE;

#if PIPIT_DEFLATE

namespace {

// Out of memory ends the process.
void require_ok(int status) {
  if (status != Z_OK) std::abort();
}

// zlib reads through a pointer that is not const, and counts in unsigned int.
Bytef* bytes_of(const void* data) { return static_cast<Bytef*>(const_cast<void*>(data)); }
uInt clamped(size_t size) {
  return static_cast<uInt>(std::min<size_t>(size, std::numeric_limits<uInt>::max()));
}

}  // namespace

struct WsInflater::State {
  z_stream z{};
};

WsInflater::WsInflater() : state_(std::make_unique<State>()) {
  require_ok(inflateInit2(&state_->z, -15));
}

WsInflater::~WsInflater() { inflateEnd(&state_->z); }

void WsInflater::reset() {
  inflateReset(&state_->z);
  ended_ = false;
}

WsInflater::Step WsInflater::run(std::span<const uint8_t> input, std::span<std::byte> room) {
  if (ended_) return {input.size(), 0, false};
  z_stream& z = state_->z;
  z.next_in = bytes_of(input.data());
  z.avail_in = clamped(input.size());
  z.next_out = bytes_of(room.data());
  z.avail_out = clamped(room.size());
  int status = inflate(&z, Z_SYNC_FLUSH);
  Step step;
  step.consumed = static_cast<size_t>(z.next_in - bytes_of(input.data()));
  step.produced = static_cast<size_t>(z.next_out - bytes_of(room.data()));
  ended_ = status == Z_STREAM_END;
  if (ended_) step.consumed = input.size();
  if (status == Z_MEM_ERROR) std::abort();
  step.corrupt = status == Z_DATA_ERROR || status == Z_NEED_DICT || status == Z_STREAM_ERROR;
  return step;
}

#else

struct WsInflater::State {};
WsInflater::WsInflater() = default;
WsInflater::~WsInflater() = default;
void WsInflater::reset() {}
WsInflater::Step WsInflater::run(std::span<const uint8_t>, std::span<std::byte>) {
  return {0, 0, true};
}

#endif

}  // namespace pipit::net

#include "transport/proxy_stream.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "transport/proxy_header.h"

namespace pipit::net {
namespace {

constexpr size_t kReadMax = 256;  // bytes skipped per read

}  // namespace

ProxyStream::ProxyStream(std::unique_ptr<ByteStream> below, OnKnown on_known)
    : below_(std::move(below)), on_known_(std::move(on_known)), peer_(below_->peer()) {
  ProxyHeader header;
  parse_proxy_header({}, header);
  missing_ = header.missing;
}

void ProxyStream::start(StreamHandler* handler) {
  handler_ = handler;
  below_->start(this);
}

void ProxyStream::pause_reading() {
  paused_ = true;
  below_->pause_reading();
}

void ProxyStream::resume_reading() {
  paused_ = false;
  below_->resume_reading();
}

void ProxyStream::close(uint16_t code, std::string_view why) {
  closed_ = true;
  below_->close(code, why);
}

std::span<std::byte> ProxyStream::on_alloc() {
  const size_t room = std::min(known_ ? skip_ : missing_, kReadMax);
  const size_t held = head_.size();
  head_.resize(held + room);
  return {reinterpret_cast<std::byte*>(head_.data()) + held, room};
}

void ProxyStream::on_read(size_t n) {
  const size_t room = std::min(known_ ? skip_ : missing_, kReadMax);
  head_.resize(head_.size() - room + n);
  if (n == 0) return;
  if (known_) {
    skip_ -= n;
    head_.clear();
    if (skip_ == 0) step_aside();
    return;
  }
  ProxyHeader header;
  const ProxyParse parsed = parse_proxy_header(head_, header);
  if (parsed == ProxyParse::need_more) {
    missing_ = header.missing;
    return;
  }
  known_ = true;
  skip_ = header.skip;
  if (header.client)
    peer_ = {std::move(header.client->host), header.client->port, peer_.needs_login};
  if (parsed != ProxyParse::none) head_.clear();
  std::exchange(on_known_, nullptr)(header.fault);
  if (!closed_ && skip_ == 0) step_aside();
}

// The bytes after the header belong to the client; they are too few to pause reading.
void ProxyStream::step_aside() {
  const std::string first = std::exchange(head_, {});
  for (size_t used = 0; used < first.size() && !closed_;) {
    const std::span<std::byte> room = handler_->on_alloc();
    const size_t n = std::min(room.size(), first.size() - used);
    std::memcpy(room.data(), first.data() + used, n);
    used += n;
    handler_->on_read(n);
  }
  if (closed_) return;
  below_->start(handler_);
  if (paused_) below_->pause_reading();
}

void ProxyStream::on_end(int sys_errno, uint16_t code, std::string_view why) {
  handler_->on_end(sys_errno, code, why);
}

}  // namespace pipit::net

#include "server/client/remote/server_connection.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "protocol/writer.h"
#include "server/client/remote/client_login.h"

namespace pipit {
namespace {

// An INFO grows with the addresses of a cluster. An MQTT topic and its response topic can each become a subject of 128 KiB.
constexpr size_t kMaxServerLine = size_t{257} * 1024;

}  // namespace

ServerConnection::ServerConnection(std::unique_ptr<net::ByteStream> stream, proto::LeafInfo info,
                                   Events& events, WireText& out, net::SlabPool& slabs,
                                   size_t max_message)
    : stream_(std::move(stream)),
      info_(std::move(info)),
      events_(events),
      out_(out),
      login_(slabs),
      max_message_(max_message),
      area_(slabs),
      parser_(proto::LeafParser::of_client(kMaxServerLine)) {}

ServerConnection::~ServerConnection() { stream_->close(0, {}); }

void ServerConnection::log_in(std::string_view connect) {
  login_.add_control(connect);
  login_.add_control(proto::kPing);
  stream_->start(this);
}

void ServerConnection::fail(Errc code, std::string_view why, int sys_errno) {
  if (!failure_) failure_ = Error{code, sys_errno, "connect", std::string(why)};
  stream_->pause_reading();
}

void ServerConnection::on_end(int sys_errno, uint16_t /*code*/, std::string_view why) {
  if (last_words_) return fail(last_words_->code, last_words_->text);
  fail(Errc::io, why.empty() ? "the server has closed the connection" : why, sys_errno);
}

void ServerConnection::on_writable() {
  is_full_ = false;
  pings_out_ = 0;  // the server's TCP stack has acknowledged bytes
}

void ServerConnection::on_read(size_t n) {
  std::string_view bytes = inbound_.filled(n);
  if (n > 0) pings_out_ = 0;
  while (!failure_) {
    const proto::LeafEvent event = parser_.next(bytes);
    if (event == proto::LeafEvent::need_more) return inbound_.keep(bytes, 0, area_);
    if (event == proto::LeafEvent::payload_pending) {
      if (bytes.size() >= n) bulk_read_ += n;
      if (parser_.args().size <= max_message_)
        return inbound_.keep(bytes, parser_.operation_size(), area_);
      fail(Errc::exhausted, "the server sends a message that is larger than max_pending");
      break;
    }
    last_words_.reset();
    if (event == proto::LeafEvent::message && logged_in_)
      events_.on_message(parser_.args(), inbound_.slab());
    else
      handle(event);
  }
  inbound_.clear();
}

void ServerConnection::handle(proto::LeafEvent event) {
  switch (event) {
    case proto::LeafEvent::ok:
      return;
    case proto::LeafEvent::ping:
      return answer_ping();
    case proto::LeafEvent::pong:
      if (!std::exchange(logged_in_, true)) return events_.on_login();
      if (pongs_ == pings_) return;
      ++pongs_;
      return events_.on_pong();
    case proto::LeafEvent::err:
      return handle_error(parser_.args().text);
    case proto::LeafEvent::info:
      if (auto info = proto::read_leaf_info(parser_.args().text)) {
        info->lame_duck = info->lame_duck || info_.lame_duck;
        if (info->client_id == 0) info->client_id = info_.client_id;
        if (info->client_urls.empty()) info->client_urls = std::move(info_.client_urls);
        info->headers = info_.headers;  // CONNECT has already negotiated headers
        info_ = std::move(*info);
        if (logged_in_) events_.on_info();
        return;
      }
      break;
    default:
      break;
  }
  fail(Errc::io, "the server violated the NATS protocol");
}

// After the login it is the server that decides whether an error ends the connection.
void ServerConnection::handle_error(std::string_view text) {
  if (text.size() >= 2 && text.front() == '\'' && text.back() == '\'')
    text = text.substr(1, text.size() - 2);
  Error error = server_error(text);
  if (!logged_in_) return fail(error.code, error.text);
  events_.on_server_error(error);
  // These errors reject one operation, and are not the cause of a later disconnect.
  if (!text.starts_with("Permissions") && !text.starts_with("Invalid"))
    last_words_ = std::move(error);
}

// One PONG that waits is enough, so a server that only sends PINGs cannot fill the memory.
void ServerConnection::answer_ping() {
  if (written_ < pong_ends_) return;
  text().add_control(proto::kPong);
  pong_ends_ = written_ + login_.size() + (logged_in_ ? out_.size() : 0);
}

void ServerConnection::ping() {
  out_.add_control(proto::kPing);
  ++pings_;
}

void ServerConnection::check_life(int max_pings_out) {
  if (pings_out_ >= max_pings_out)
    return fail(Errc::timeout, "Stale Connection: the server does not answer PINGs");
  ++pings_out_;
  ping();
}

uint64_t ServerConnection::take_bulk_bytes() {
  const uint64_t delivered = std::max(bytes_delivered(), bulk_delivered_);
  const uint64_t before = std::exchange(bulk_delivered_, delivered);
  const bool has_backlog = delivered != written_ || out_.size() > 0;
  return std::exchange(bulk_read_, 0) + (has_backlog ? delivered - before : 0);
}

bool ServerConnection::send() {
  const uint64_t before = written_;
  if (!failure_ && write(login_) && logged_in_) write(out_);
  return written_ != before;
}

// Returns true if all of `text` was written.
bool ServerConnection::write(WireText& text) {
  constexpr size_t kParts = 64;
  // A failed socket accepts and discards everything, so each write is limited. The rest survives
  // for the next connection.
  constexpr size_t kMostInTurn = size_t{256} * 1024;
  std::array<iovec, kParts> room;  // NOLINT: front() fills it
  if (text.size() == 0) return true;
  const std::span<const iovec> parts = text.front(room, kMostInTurn);
  size_t offered = 0;
  for (const iovec& part : parts) offered += part.iov_len;
  const size_t taken = stream_->write(parts);
  is_full_ = taken < offered;
  text.pop(taken);
  written_ += taken;
  return text.size() == 0;
}

}  // namespace pipit

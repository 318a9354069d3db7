#include "server/client/remote_state.h"

#include <utility>

#include "protocol/to_size.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

// A larger send buffer would only add latency to later requests.
constexpr size_t kSendAhead = size_t{4} << 20U;

}  // namespace

RemoteState::RemoteState(size_t max_pending, size_t reconnect_buffer)
    : max_pending_(max_pending),
      send_ahead_(std::min(max_pending, kSendAhead)),
      reconnect_buffer_(reconnect_buffer),
      slabs_(2 * kSendAhead) {
  status_.state = ClientStatus::State::reconnecting;
}

// The home thread may not have been joined. It owns this object while it runs, so it is already
// exiting.
RemoteState::~RemoteState() {
  if (home_.joinable()) home_.detach();
}

Error RemoteState::full_error(const char* where) const {
  return {Errc::slow_consumer, 0, where,
          is_connected()
              ? "the send buffer is full, because the server reads too slowly: try again later"
              : "the client is reconnecting, and its reconnect_buffer is full"};
}

void RemoteState::publish(const Outgoing& out) {
  {
    const std::lock_guard lock(text_mutex_);
    const size_t size = text_.add_publish(out);
    published_.store(published_.load(std::memory_order_relaxed) + size, std::memory_order_release);
  }
  if (out.owned != nullptr) out.owned->reset();  // calls the program, so no lock is held
}

bool RemoteState::take(uint64_t until, WireText& out) {
  if (until <= taken_) return false;
  const std::lock_guard lock(text_mutex_);
  out.take_from(text_, to_size(until - taken_));
  taken_ = until;
  return true;
}

ClientStatus RemoteState::status() const {
  const std::lock_guard lock(status_mutex_);
  return status_;
}

void RemoteState::set_status(const ClientStatus& status) {
  const std::lock_guard lock(status_mutex_);
  status_ = status;
  connected_.store(status.state == ClientStatus::State::connected, std::memory_order_relaxed);
}

Result<void> RemoteState::start_home(std::function<void()> body) {
  const std::lock_guard lock(thread_mutex_);
  auto thread = net::start_thread("pipit-client", std::move(body));
  if (!thread.ok()) return thread.take_error();
  home_ = std::move(thread).value();
  return {};
}

void RemoteState::join_home() {
  const std::lock_guard lock(thread_mutex_);
  if (home_.joinable()) home_.join();
}

}  // namespace pipit

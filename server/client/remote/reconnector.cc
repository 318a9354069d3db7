#include "server/client/remote/reconnector.h"

#include <utility>

#include "transport/start_thread.h"

namespace pipit {

Reconnector::~Reconnector() {
  timers_.cancel(*this);
  dialer_.cancel();
  if (thread_.joinable()) thread_.join();
}

void Reconnector::dial_after(int64_t pause_ns, LeafUrl url) {
  url_ = std::move(url);
  timers_.arm(*this, net::Loop::now_ns() + pause_ns);
}

void Reconnector::on_timer(int64_t /*now_ns*/) {
  auto thread =
      net::start_thread("pipit-dial", [this] { finish(dial_as_client(dialer_, url_, options_)); });
  if (thread.ok())
    thread_ = std::move(thread).value();
  else
    finish(thread.take_error());
}

void Reconnector::finish(Result<Greeted> result) {
  result_.emplace(std::move(result));
  over_.store(true, std::memory_order_release);
  loop_.wake();
}

std::optional<Result<Greeted>> Reconnector::take_result() {
  if (!over_.load(std::memory_order_acquire)) return std::nullopt;
  if (thread_.joinable()) thread_.join();
  over_.store(false, std::memory_order_relaxed);
  return std::exchange(result_, std::nullopt);
}

}  // namespace pipit

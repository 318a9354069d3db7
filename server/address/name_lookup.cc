#include "server/address/name_lookup.h"

#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "transport/start_thread.h"

namespace pipit::web {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kSlice{100};

// Shared by the caller and the resolver thread, either of which may finish first.
struct Lookup {
  std::mutex mutex;
  std::condition_variable ended;
  std::optional<Result<Addresses>> found;
};

// The system's resolver cannot be interrupted, so its thread may outlive the caller's wait.
std::shared_ptr<Lookup> start_lookup(const std::string& host, uint16_t port) {
  auto lookup = std::make_shared<Lookup>();
  auto thread = net::start_thread("pipit-dns", [lookup, host, port] {
    auto found = net::resolve(host, port, net::Resolve::reachable);
    const std::lock_guard lock(lookup->mutex);
    lookup->found.emplace(std::move(found));
    lookup->ended.notify_all();
  });
  if (thread.ok())
    thread.value().detach();
  else
    lookup->found.emplace(Error{Errc::io, 0, "look_up", "no thread can be started"});
  return lookup;
}

}  // namespace

Addresses look_up(const std::string& host, int port, Clock::time_point deadline,
                  const std::function<bool()>& cancelled, std::string& fault) {
  const auto number = static_cast<uint16_t>(port);
  if (auto address = net::resolve(host, number, net::Resolve::numeric))
    return std::move(address).value();

  const auto lookup = start_lookup(host, number);
  std::unique_lock lock(lookup->mutex);
  while (!lookup->found) {
    const auto now = Clock::now();
    if (now >= deadline || cancelled()) {
      fault = "timed out resolving the host name";
      return {};
    }
    lookup->ended.wait_until(lock, std::min(deadline, now + kSlice));
  }
  if (lookup->found->ok()) return lookup->found->value();
  fault = "the host is not found: " + lookup->found->error().text;
  return {};
}

}  // namespace pipit::web

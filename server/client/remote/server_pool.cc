#include "server/client/remote/server_pool.h"

#include <algorithm>
#include <chrono>
#include <climits>
#include <utility>

#include "protocol/to_size.h"

namespace pipit {
namespace {

constexpr size_t kMostServers = 1024;
constexpr int kDoublings = 4;

bool is_same_server(const LeafUrl& a, const LeafUrl& b) {
  return a.host == b.host && a.port == b.port && a.unix_path == b.unix_path;
}

}  // namespace

ServerPool::ServerPool(const std::vector<LeafUrl>& urls, const ConnectOptions& options,
                       Random random)
    : options_(options), random_(random), left_(urls.size()) {
  for (const LeafUrl& url : urls) insert({url}, 0);
}

void ServerPool::insert(Known server, size_t first) {
  const size_t place = options_.randomize
                           ? first + to_size(random_.below(servers_.size() - first + 1))
                           : servers_.size();
  servers_.insert(servers_.begin() + static_cast<ptrdiff_t>(place), std::move(server));
}

std::vector<std::string> ServerPool::shown() const {
  std::vector<std::string> all;
  all.reserve(servers_.size());
  for (const Known& server : servers_) all.push_back(server.url.shown());
  return all;
}

void ServerPool::on_connected(bool with_tls) {
  rounds_ = 0;
  for (Known& server : servers_) {
    server.refusals = 0;
    if (with_tls) server.url.secure = true;
  }
}

void ServerPool::on_announced(const std::vector<std::string>& addresses) {
  if (options_.ignore_discovered_servers || addresses.empty()) return;
  // Credentials for a Unix socket must not reach the network, and a port may have other logins.
  if (!current().unix_path.empty()) return;
  const auto announced = [](const Known& server) { return server.announced; };
  servers_.erase(std::remove_if(servers_.begin() + 1, servers_.end(), announced), servers_.end());
  for (const std::string& address : addresses) {
    if (servers_.size() >= kMostServers) return;
    auto url = announced_url(current(), address);
    if (url && std::ranges::none_of(
                   servers_, [&](const Known& one) { return is_same_server(one.url, *url); }))
      insert({std::move(*url), true}, 1);
  }
}

void ServerPool::rotate() { std::rotate(servers_.begin(), servers_.begin() + 1, servers_.end()); }

int64_t ServerPool::next_pause_ns() {
  const std::chrono::nanoseconds wait = options_.reconnect_wait;
  const std::chrono::nanoseconds jitter =
      current().secure ? options_.reconnect_jitter_tls : options_.reconnect_jitter;
  const int64_t share = int64_t{1} << (kDoublings - pauses_);
  pauses_ = std::min(pauses_ + 1, kDoublings);
  return wait.count() / share +
         static_cast<int64_t>(random_.below(static_cast<uint64_t>(jitter.count()) + 1));
}

std::optional<int64_t> ServerPool::on_lost(int64_t lasted_ns) {
  if (options_.max_reconnects == 0) return std::nullopt;
  rotate();
  left_ = servers_.size();
  if (std::chrono::nanoseconds(lasted_ns) >= options_.reconnect_wait) was_short_ = false;
  // A server that accepts the login and then always closes must not be dialed in a tight loop.
  if (std::exchange(was_short_, true)) return next_pause_ns();
  pauses_ = 0;
  return 0;
}

std::optional<int64_t> ServerPool::on_failed(bool login_refused) {
  int& refusals = servers_.front().refusals;
  const int most = options_.max_refused_logins;
  refusals = login_refused ? std::min(refusals, INT_MAX - 1) + 1 : 0;
  if (login_refused && most >= 0 &&
      std::ranges::all_of(servers_, [most](const Known& one) { return one.refusals >= most; }))
    return std::nullopt;
  // Uses the longest pause: a refused login gets few attempts, and the server may need time to
  // learn of the user.
  if (login_refused) pauses_ = kDoublings;
  rotate();
  if (--left_ > 0) return 0;
  left_ = servers_.size();
  if (options_.max_reconnects >= 0 && ++rounds_ >= options_.max_reconnects) return std::nullopt;
  return next_pause_ns();
}

}  // namespace pipit

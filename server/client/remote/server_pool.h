// ServerPool: the servers that a client knows, which of them it tries next, and when. No clock; one thread.
//
// Attempts come in rounds, in which each server is tried once and without a pause.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "pipit/connect.h"
#include "server/config/leaf_url.h"
#include "server/crypto/identity.h"

namespace pipit {

class ServerPool {
 public:
  // `urls` is not empty. `options` outlives the pool.
  ServerPool(const std::vector<LeafUrl>& urls, const ConnectOptions& options, Random random = {});

  // The server that is connected, or is to be tried.
  const LeafUrl& current() const { return servers_.front().url; }
  std::vector<std::string> shown() const;
  // Whether the last failure has ended a round.
  bool begins_round() const { return left_ == servers_.size(); }

  // Call this after a successful login. With `with_tls`, all later connections use TLS, too.
  void on_connected(bool with_tls);
  // Replaces the servers that were announced before by `addresses` ("host:port"), unless it is empty.
  void on_announced(const std::vector<std::string>& addresses);
  // These two go to the next server, and return the pause before its attempt; nullopt: the client gives up.
  std::optional<int64_t> on_lost(int64_t lasted_ns);
  std::optional<int64_t> on_failed(bool login_refused);

 private:
  struct Known {
    LeafUrl url;
    bool announced = false;
    int refusals = 0;  // consecutive refused logins
  };

  void rotate();
  int64_t next_pause_ns();
  // Appends the server or, with `randomize`, inserts it at a random position from `first` on.
  void insert(Known server, size_t first);

  const ConnectOptions& options_;
  Random random_;
  std::deque<Known> servers_;
  size_t left_;          // attempts left in this round
  int64_t rounds_ = -1;  // failed since the last connection; the initial round is not a reconnect
  int pauses_ = 0;       // since the last stable connection
  bool was_short_ = false;  // a connection has ended, and none was stable since
};

}  // namespace pipit

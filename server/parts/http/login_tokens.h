// LoginTokens: short names for credentials, which pages put into the address of an event stream, because EventSource
// sends no header of their choice.
//
// A token is valid for kLifeNs after it was issued, and after each stream that it has opened has ended: so the browser
// can connect again by itself. The server checks the credentials for each connection. Tokens are lost when it ends. Any
// thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/accounts/auth.h"
#include "server/buffers/memory/ledger.h"
#include "transport/worker_pool.h"

namespace pipit::http_api {

// What a client has shown.
struct PresentedCredentials {
  Credentials credentials;
  std::vector<std::pair<std::string, std::string>> headers;  // as WsUpgrade::headers
  int64_t issued_ns =
      0;  // Unix time of the token that stands for them, which a logout ends; 0: there is none

  size_t size() const;  // as an entry of LoginTokens
};

class LoginTokens {
 public:
  static constexpr int64_t kLifeNs = 60'000'000'000;
  static constexpr size_t kMaxTokens = 100'000, kMaxBytes = 64 * 1024 * 1024;

  // Times are those of the reactors' clock. Returns the token; empty: there are too many. It is charged to `owner`,
  // which may be null.
  std::string issue(PresentedCredentials shown, int64_t now_ns,
                    std::shared_ptr<MemoryOwner> owner = nullptr);
  // Nothing: the token is not valid. Otherwise release() follows.
  std::optional<PresentedCredentials> use(const std::string& token, int64_t now_ns);
  void release(const std::string& token, int64_t now_ns);

 private:
  struct Entry {
    PresentedCredentials shown;
    int64_t expires_ns = 0;
    uint32_t uses = 0;
    MemoryCharge charge;
  };
  void drop_expired(int64_t now_ns);
  void sweep_later();

  std::mutex mutex_;  // of what follows
  std::map<std::string, Entry> entries_;
  size_t bytes_ = 0;
  int64_t looked_ns_ = 0;  // when expired ones were dropped last
  bool sweeps_ = false;
  // Without it, expired tokens would keep the room that the login before the next issue() needs.
  net::WorkerPool sweeper_;
};

}  // namespace pipit::http_api

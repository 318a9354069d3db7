// LoginTokens issues short-lived tokens that stand for credentials. Pages put them into the URL of
// an event stream, because EventSource cannot send custom headers.
//
// A token is valid for kLifeNs after it was issued, and again after each of its event streams ends,
// so that the browser can reconnect. The server checks the credentials for each connection. Tokens
// do not survive a restart. Any thread.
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
#include "server/broker/peer_info.h"
#include "server/buffers/memory/ledger.h"
#include "transport/worker_pool.h"

namespace pipit::http_api {

// The credentials that a client has presented.
struct PresentedCredentials {
  Credentials credentials;
  std::vector<std::pair<std::string, std::string>> headers;  // as WsUpgrade::headers
  PageTrust page = {};    // of the request that has presented them
  int64_t issued_ns = 0;  // when their token was issued, in Unix time, for logouts; 0: no token

  size_t size() const;  // the estimated memory of its entry in LoginTokens
};

class LoginTokens {
 public:
  static constexpr int64_t kLifeNs = 60'000'000'000;
  static constexpr size_t kMaxTokens = 100'000, kMaxBytes = 64 * 1024 * 1024;

  // Times are those of the reactors' clock. Returns the token; empty: there are too many. It is charged to `owner`,
  // which may be null.
  std::string issue(PresentedCredentials shown, int64_t now_ns,
                    std::shared_ptr<MemoryOwner> owner = nullptr);
  // Returns nullopt for an invalid token. Otherwise the caller must call release().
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

  std::mutex mutex_;  // protects the members below
  std::map<std::string, Entry> entries_;
  size_t bytes_ = 0;
  int64_t looked_ns_ = 0;  // when expired ones were dropped last
  bool sweeps_ = false;
  // Frees expired tokens. Otherwise they could hold the memory that a client needs to log in and
  // reach issue().
  net::WorkerPool sweeper_;
};

}  // namespace pipit::http_api

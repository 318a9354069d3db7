// FetchedKeys holds the keys that were fetched from a provider's URL. One thread.
//
// A well-formed key set replaces the keys, even if it is empty. After a failed or malformed answer, the last keys stay in use.
// Until the first set has arrived, logins wait, and the keys are requested every second.
//
// The owner refreshes the keys at least every 10 minutes. An unknown key causes a fetch at most every 10 seconds.
#pragma once
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pipit/result.h"
#include "server/parts/tokens/openid/token_keys.h"

namespace pipit::openid {

class FetchedKeys {
 public:
  static constexpr int64_t kOldNs = 600'000'000'000;
  // The least time between two attempts to replace old keys, and between two searches for an unknown one.
  static constexpr int64_t kAgainNs = 10'000'000'000;
  // The time between two attempts to get the first keys.
  static constexpr int64_t kFirstAgainNs = 1'000'000'000;
  // A repeated error is logged again after this time.
  static constexpr int64_t kTellAgainNs = 600'000'000'000;

  // Begins to fetch the text of a JWKS after a delay. The owner of this object passes the result to take().
  using Fetch = std::function<void(int64_t delay_ns)>;
  using Tell = std::function<void(bool fault, const std::string& line)>;
  // `address` is the prefix of error texts.
  FetchedKeys(std::string address, Fetch fetch, Tell tell)
      : address_(std::move(address)), fetch_(std::move(fetch)), tell_(std::move(tell)) {}

  // Fetches the keys if necessary. False: the caller can check a token with this key id now. True:
  // `ready` is called after the next take(), and must call wait_for() again. The caller must limit
  // the number of waiting callbacks.
  bool wait_for(std::string_view key_id, int64_t now_ns, std::function<void()> ready);
  void take(const Result<std::string>& text, int64_t now_ns);
  // Fetches the keys now. If a fetch is running, another follows it, because its result may be outdated.
  void refresh();
  // After take(): when the owner has to call refresh(). After faults this backs off, beginning at kAgainNs.
  int64_t refresh_delay_ns() const { return refresh_delay_ns_; }
  // The settings do not use these keys any more: no take() will follow, and all callbacks are called.
  void cancel();

  const std::vector<TokenKey>& keys() const { return keys_; }
  bool has(std::string_view key_id) const;
  // Whether the last attempt to fetch the keys failed.
  bool away() const { return is_away_; }
  // Changes whenever the keys change. 0: no key set has arrived.
  uint64_t version() const { return version_; }

 private:
  const std::string address_;
  const Fetch fetch_;
  const Tell tell_;
  std::vector<TokenKey> keys_;
  uint64_t version_ = 0;
  bool fetching_ = false, seeking_ = false, is_away_ = false, is_refresh_due_ = false;
  int64_t refresh_delay_ns_ = 0;
  int64_t taken_ns_ = -kOldNs;     // the last good answer
  int64_t asked_ns_ = -kAgainNs;   // the last answer
  int64_t sought_ns_ = -kAgainNs;  // the last answer to a search for an unknown key
  int64_t told_ns_ = 0;
  std::string fault_;  // the last fetch's error; empty: it succeeded
  std::vector<std::function<void()>> waiting_;
};

}  // namespace pipit::openid

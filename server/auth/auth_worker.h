// AuthWorker: checks passwords and tokens against bcrypt hashes. One check takes tens of
// milliseconds by design, so up to one thread for each processor makes them. Threads start when they
// are needed.
//
// - The same password is checked once against the same hash, however many clients wait for the
//   result, and the result is remembered.
// - Client addresses take turns. So an address that sends many wrong passwords delays a client of
//   another address by one check.
#pragma once
#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "server/accounts/auth.h"
#include "transport/worker_pool.h"

namespace pipit {

enum class AuthVerdict : uint8_t { denied, accepted, late };

class AuthWorker {
 public:
  using Clock = std::chrono::steady_clock;
  // The longest time that a check waits for its turn. Then its clients are disconnected without an
  // error text, so that they reconnect.
  static constexpr std::chrono::seconds kLongestWait{60};

  struct Asker {
    // Called on a worker thread. If the check would start after `deadline`, it is skipped and the
    // verdict is `late`. If no thread can be started, post() calls this with `late`.
    std::function<void(AuthVerdict)> done;
    // Returns true if the result is not needed any more: then `done` may be left out. May be null.
    // Called with a lock held, so it must not call the worker.
    std::function<bool()> over = nullptr;
    Clock::time_point deadline = Clock::now() + kLongestWait;
    // Returns true if the client's address may not try any more: then the check is skipped, as
    // after the deadline. May be null. Called like `over`.
    std::function<bool()> is_blocked = nullptr;
  };

  // At most `threads` checks run at a time; 0: one for each processor.
  explicit AuthWorker(size_t threads = 0);
  ~AuthWorker() { stop(); }
  AuthWorker(const AuthWorker&) = delete;

  // [any thread] Compares the credentials with the last ones that were accepted for `secret`. Makes
  // no bcrypt check. nullopt: none were accepted yet. False is not a verdict, because a hash
  // ignores some bytes of a password.
  std::optional<bool> equals_accepted(const Secret& secret, const Credentials& given);
  // [any thread] `source` is the client's address. The queue has no limit of its own: the caller
  // has at most one check waiting for each connection.
  void post(const Secret& secret, const Credentials& given, const std::string& source, Asker asker);
  // [any thread] A copy of `given` that all connections with the same credentials share.
  std::shared_ptr<const Credentials> shared(const Credentials& given);
  // [any thread except the worker's] After it returns, no callback is called. Idempotent.
  void stop();

 private:
  struct Job {
    Secret secret;
    Credentials given;
    std::vector<Asker> askers;
    std::set<std::string> sources;  // the addresses in whose queues it waits
    bool runs = false;
  };

  struct Accepted {
    size_t secret = 0;  // tells whether a reload has replaced the hash
    std::string key;
  };

  std::string next_job();
  void run_next_job();
  // Null: no credentials were accepted for `secret`.
  const std::string* accepted_key(const Secret& secret) const;
  void remember(const Secret& secret, const std::string& key, bool accepted);
  std::string digest(const Secret& secret, const Credentials& given) const;

  std::array<char, 32> salt_;                  // random bytes of this process, for digests
  std::mutex mutex_;                           // guards the members below
  std::unordered_map<std::string, Job> jobs_;  // waiting and running ones, by digest
  // For each address the digests of its waiting jobs; no empty queues.
  std::map<std::string, std::deque<std::string>> by_source_;
  std::deque<std::string> turns_;  // the keys of by_source_, the next one first
  // The last accepted digest by user name; an empty name stands for the token.
  std::unordered_map<std::string, Accepted> accepted_;
  std::unordered_set<std::string> denied_;
  std::unordered_map<std::string, std::weak_ptr<const Credentials>> shared_;  // by user
  size_t max_shared_ = 1024;  // beyond it, entries of shared_ without a connection are removed
  bool stopping_ = false;
  net::WorkerPool pool_;  // has one task for each entry of the queues
};

}  // namespace pipit

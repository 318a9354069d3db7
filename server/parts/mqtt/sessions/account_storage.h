// AccountStorage: decides whether the MQTT state of an account is in JetStream or in memory, and decides again after each
// change of the account. New clients wait while a load (load.h) or a move (storage_move.h) runs.
#pragma once
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "pipit/accounts.h"
#include "server/parts/mqtt/sessions/load.h"

namespace pipit::mqtt {

class AccountStorage {
 public:
  // `first_settings_ns` is as in Service.
  AccountStorage(Broker& broker, MqttAccount& realm, int64_t first_settings_ns)
      : broker_(broker), realm_(realm), first_settings_ns_(first_settings_ns) {}

  // [any thread] True: clients can be served. Otherwise `ready` is called on `reactor`, with false if they cannot. A load
  // that has failed is tried again for the next client.
  bool load(Reactor& reactor, std::function<void(bool is_ready)> ready);
  // [any thread] True if the state is in JetStream, and no load or move runs.
  bool is_loaded();
  bool is_loading();
  // [a reactor] The JetStream limit that leaves no room for a new persistent session, or an empty string.
  std::string refusal_of_session();

  // [the first reactor] Calls `done` there when the storage matches the account's present JetStream, or cannot.
  void follow_account(const std::function<void()>& done);
  // [the first reactor] Like follow_account(), but repeats a failed move to the store once.
  void move_before_stop(const std::function<void()>& done);
  // [the first reactor] True while the state is in memory, including during a move to the store.
  bool is_in_memory() const { return memory_.is_in_use; }
  // [the first reactor] Once a second: follows the account, and updates its health.
  void tend();
  // [the first reactor] The account was removed.
  void end();

 private:
  // The time of the last reload, and the account's limits.
  using Conditions = std::pair<int64_t, AccountJetStream>;
  Conditions conditions() const;
  bool is_current() const;  // the caller holds the mutex
  void allow_another_move();
  void begin();
  void create_streams();
  void finish(const LoadResult& result);
  void report_health();

  Broker& broker_;
  MqttAccount& realm_;
  const int64_t first_settings_ns_;
  // Used on the first reactor:
  MemoryState memory_;
  std::string fault_;  // the error of the last attempt
  int seconds_since_attempt_ = 0;
  bool is_reported_ = false;
  // While Queues::lacks_streams():
  bool is_creating_ = false;
  std::string disk_fault_;

  std::mutex mutex_;  // guards the members below; only the first reactor changes `state_`
  Loaded state_ = Loaded::failed;
  Conditions tried_with_;
  // Its fault is set if the lacking streams were refused, so that the state has to move to memory.
  LoadResult refusal_;
  std::string reached_limit_;  // the fault of the last attempt, if it was LoadResult::is_full
  std::vector<std::pair<Reactor*, std::function<void(bool)>>> waiting_;
};

}  // namespace pipit::mqtt

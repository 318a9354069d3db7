// Queues: the messages with QoS 1 and 2 that wait for the sessions of one account. Each session has one queue, which is a
// consumer of the stream $MQTT_msgs; in an account without JetStream it is one of MemoryQueues.
//
// JetStream writes all filters of a consumer for each change. So while a session is stored as a record with changes, and
// whenever it has very many filters, its consumer is stored with the one filter ">", and narrowed while the server runs.
//
// A queue sends each message once, in the order of their sequences, and keeps it until it is acknowledged.
//
// [the reactor of `api`, not inside a delivery] All functions that take a JsApiClient. Callbacks are called there, later and
// outside of deliveries, unless the server stops.
//
// A session with its consumer and one subscription costs 2.2 KB.
#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/client/js_api/js_api_client.h"
#include "server/parts/mqtt/queues/memory_queues.h"
#include "server/parts/mqtt/queues/queue_patterns.h"
#include "server/parts/mqtt/stream_queries.h"

namespace pipit::mqtt {

// A session with more filters has a narrowed consumer.
inline constexpr size_t kListedFiltersMost = 256;

class Queues {
 public:
  using Done = JsApiClient::Done;

  // The arguments are the memory owners of the in-memory queues.
  Queues(std::shared_ptr<MemoryOwner> connected, std::shared_ptr<MemoryOwner> absent)
      : memory_(patterns_, std::move(connected), std::move(absent)) {}

  // [any thread] Whether the account's sessions are in JetStream.
  bool is_kept() const { return kept_.load(std::memory_order_acquire); }
  void be_kept(bool is_kept = true) { kept_.store(is_kept, std::memory_order_release); }
  MemoryQueues& memory() { return memory_; }
  // [any thread] Counts how often SessionMaintenance has recreated $MQTT_msgs or $MQTT_sess, modulo 256.
  uint8_t remakes() const { return remakes_.load(std::memory_order_acquire); }
  void count_remake() { remakes_.fetch_add(1, std::memory_order_release); }
  // [any thread] True while sessions create their queues in a recreated stream. No message may be queued meanwhile.
  bool is_paused() const { return paused_.load(std::memory_order_acquire); }
  void pause(bool on) { paused_.store(on, std::memory_order_release); }
  // [any thread] True while a disk error keeps the account from getting its first streams. The sessions count as kept, and
  // their writes fail. AccountStorage creates the streams.
  bool lacks_streams() const { return lacks_streams_.load(std::memory_order_acquire); }
  void set_lacks_streams(bool lacks) { lacks_streams_.store(lacks, std::memory_order_release); }

  // A name for a new queue of this client.
  static std::string new_name(std::string_view client_id);
  // True if the name comes from new_name(), not from nats-server or an earlier release.
  static bool is_new_name(std::string_view consumer);
  static std::string_view hash_in(std::string_view name) { return name.substr(0, name.find('_')); }

  void look(JsApiClient& api, std::vector<std::string> names,
            const std::function<void(const QueueStats&)>& then);
  // Gives the queue these patterns and the current settings; writes nothing if they are unchanged.
  // If `old` is null, creates the queue, starting at `start_seq`, or at the next message if that is
  // 0. With `narrows`, the consumer is stored with ">" and narrowed in memory, so that change() can
  // update its patterns.
  void set(JsApiClient& api, const std::string& name, const QueueState* old, uint64_t start_seq,
           std::vector<std::string> patterns, bool narrows, Done done);
  // Like set(), for changed patterns only. If it returns false, use set(); `done` is not called.
  bool change(JsApiClient& api, const QueueState& queue, std::vector<std::string> removed,
              std::vector<std::string> added, Done done);
  void drop(JsApiClient& api, const std::string& name, Done done);
  // [any thread] These two concern the queue in memory, whatever is_kept() says.
  void set_in_memory(const std::string& name, const std::vector<std::string>& patterns);
  void drop_from_memory(const std::string& name);

  // Redelivers the queue's unacknowledged messages before all others, oldest first.
  void rewind(JsApiClient& api, const QueueState& queue) const;
  // Sends a request of the session's js::Puller. Messages and statuses go to `inbox`.
  static void ask(JsApiClient& api, const std::string& name, const js::PullRequest& request,
                  std::string_view inbox);
  // Calls `then`, inside a delivery, with true if the consumer has delivered all current messages
  // or the request has failed.
  static void ask_if_drained(JsApiClient& api, const std::string& name,
                             std::function<void(bool is_drained)> then);
  // The bytes that a message counts against the max_bytes of a pull request.
  static size_t size_of(const proto::Message& sent);
  // `done` is called when the acknowledgement is on disk, and may be null.
  void acknowledge(JsApiClient& api, const std::string& name, uint64_t seq, Done done = nullptr);

 private:
  std::atomic<bool> kept_{false}, paused_{false}, lacks_streams_{false};
  std::atomic<uint8_t> remakes_{0};
  QueuePatterns patterns_;
  MemoryQueues memory_;
};

}  // namespace pipit::mqtt

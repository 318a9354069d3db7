// What the load generator can do to a server, by name.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pipit::load {

enum class Kind : uint8_t {
  kFlow,       // publishers send as fast as the subscribers keep up
  kDelay,      // publishers send on a schedule, and each message has one subscriber
  kRequest,    // a closed loop of requests and replies
  kInterest,   // many subscriptions, then publishing to random ones of them
  kStream,     // requests to a JetStream stream: publishes, or direct gets
  kConsume,    // consumers of a stream that has very many messages
  kIdle,       // many connections with one subscription each that do nothing
  kQuiet,      // the CPU time of a server whose clients do nothing
  kSite,       // `count` mostly idle pages, in rooms of `subscribers`
  kBucket,     // puts and gets in a bucket of `count` keys
  kWorkQueue,  // new consumers of a work queue that has `count` of them
  kMqttFlow,   // an MQTT client publishes to others
  kMqttFleet,  // an MQTT client sends commands to many others, each of which has a topic of its own
  kMqttIdle,   // many MQTT clients that do nothing
  kMqttReturn,    // an MQTT client comes back to messages that have waited for it
  kMqttRetained,  // new filters on `count` retained topics
  kMqttFilters,   // new filters of a session that has `count` of them
};

struct Plan {
  std::string name;
  Kind kind = Kind::kFlow;
  size_t payload_bytes = 16;
  uint32_t publishers = 1;
  uint32_t subscribers = 1;  // each takes all of its subject, but for a queue group
  uint32_t subjects = 1;     // publisher and subscriber i use subject i modulo this
  bool queue_group = false;
  bool single_writes = false;  // an MQTT client sends a message when the last one has arrived
  uint8_t qos = 0;             // of MQTT clients
  bool mqtt = false;           // of kDelay: the clients speak MQTT
  bool leaf = false;           // subscribers join as leaf nodes
  bool floor = false;          // the server is that of run_floor()
  bool websocket = false;
  bool deflate = false;
  bool tls = false;    // to a server that expects it
  bool pages = false;  // subscribers are pages of one application: their sids are the same
  uint32_t messages_per_frame = 1;        // of a publisher, over WebSocket
  uint32_t outstanding = 1;               // requests
  uint32_t keys = 0;                      // of a stream that keeps the last of each; 0: keeps all
  uint32_t history = 1;                   // messages that it keeps of each
  bool reads = false;                     // of a stream: gets, not publishes
  uint32_t count = 0;                     // subscriptions, connections, or messages to read
  uint32_t per_second = 1;                // messages that the pages of kSite publish in total
  size_t window_bytes = size_t{4} << 20;  // sent on a subject and not yet received
};

std::optional<Plan> find_plan(std::string_view name);
// The same messages for the floor server, which takes plain TCP only.
Plan for_floor(Plan plan);
std::vector<std::string> plan_names();

}  // namespace pipit::load

// Stats: plain copies of what a reactor knows, made on its thread and read by monitoring elsewhere.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/accounts/way_in.h"
#include "server/broker/backpressure/disk_waits.h"

namespace pipit {

struct Traffic {
  uint64_t in_msgs = 0, in_bytes = 0, out_msgs = 0, out_bytes = 0;

  Traffic& operator+=(const Traffic& other) {
    in_msgs += other.in_msgs;
    in_bytes += other.in_bytes;
    out_msgs += other.out_msgs;
    out_bytes += other.out_bytes;
    return *this;
  }
};

// Messages that wait for a leaf link.
struct MessageCount {
  uint32_t all = 0;
  uint32_t with_qos = 0;  // those among them that MQTT clients have published with QoS 1 or 2

  MessageCount& operator+=(const MessageCount& other) {
    all += other.all;
    with_qos += other.with_qos;
    return *this;
  }
};
// "12 messages are lost, 3 of them with QoS 1 or 2"
std::string lost_text(const MessageCount& lost);

// How often something has happened to messages or subscriptions, and a recent example.
struct SubjectTally {
  uint64_t count = 0;
  int64_t at_ns = 0;         // of the example, by the reactor's clock
  std::string subject;       // shortened
  std::string_view account;  // which outlives this

  // Keeps one example for each turn of the reactor, so that a flood costs only the counting.
  void add(std::string_view its_subject, std::string_view its_account, int64_t now_ns) {
    if (count++ == 0 || now_ns != at_ns) keep(its_subject, its_account, now_ns);
  }
  void keep(std::string_view its_subject, std::string_view its_account, int64_t now_ns);
  SubjectTally& operator+=(const SubjectTally& other);
};

inline constexpr int64_t kHealthMinuteNs = 60'000'000'000;

// The highest value in this minute and the one before, up to UINT32_MAX. Minutes are passed as their numbers.
class RecentPeak {
 public:
  void note(uint64_t sample, int64_t this_minute);
  uint64_t value(int64_t this_minute) const;

 private:
  uint32_t minute_ = 0;  // the one that latest_ is of
  uint32_t latest_ = 0, before_ = 0;
};

// `text`, or its first `most` bytes and an ellipsis. It is cut between two characters, so that it stays UTF-8.
std::string shortened(std::string_view text, size_t most);

struct SubscriptionSnapshot {
  std::string subject, queue, sid;
  std::string_view account;
  uint64_t delivered = 0, max = 0, cid = 0;
};

struct ConnectionSnapshot {
  uint64_t cid = 0;
  WayIn way;
  std::string ip;
  uint16_t port = 0;
  // Nanoseconds since the Unix epoch; stop is 0 while open.
  int64_t start_ns = 0, last_activity_ns = 0, stop_ns = 0;
  std::string_view reason;  // static text, empty while open
  int64_t rtt_ns = 0;
  uint64_t pending_bytes = 0, stalls = 0, subscriptions = 0;
  uint64_t pending_peak = 0;  // see RecentPeak
  uint64_t dropped_msgs = 0;  // as it read too slowly
  Traffic traffic;
  std::string name, lang, version, user;
  std::string_view account;                        // which outlives this
  std::string tls_version, tls_cipher_suite;       // empty: no TLS
  std::string proxy;                               // the key of the one it comes by; empty: none
  std::string_view compression;                    // as in PeerInfo
  bool is_isolated = false, by_websocket = false;  // as in PeerInfo
  bool tls_first = false;
  std::vector<SubscriptionSnapshot> subscriptions_list;

  // Memory that it takes, roughly.
  size_t bytes() const {
    size_t sum =
        sizeof(*this) + ip.size() + name.size() + lang.size() + version.size() + user.size();
    for (const SubscriptionSnapshot& sub : subscriptions_list)
      sum += sizeof(sub) + sub.subject.size() + sub.queue.size() + sub.sid.size();
    return sum;
  }
};

struct ReactorSnapshot {
  Traffic traffic;                           // of all connections since start
  std::vector<Traffic> traffic_of_accounts;  // by Account::index
  uint64_t connections = 0;
  uint64_t leaf_links = 0;
  uint64_t slow_consumers = 0, stale_connections = 0, stalled_clients = 0;
  uint64_t slow_links = 0;  // of slow_consumers
  DiskWaitFigures disk_waits;
  uint64_t dropped_msgs = 0;  // for clients that read too slowly
  uint64_t unheard_msgs = 0, permission_violations = 0;
  uint64_t cache_lookups = 0, cache_hits = 0, cache_entries = 0;
  uint64_t matches = 0, fanout_sum = 0, fanout_max = 0;
  uint64_t longest_turn_us = 0;  // see Reactor::longest_turn_us()
  // Sums over the connections that are open now.
  Traffic open_traffic;
  uint64_t open_pending_bytes = 0, open_subscriptions = 0;
  std::vector<ConnectionSnapshot> open, closed;  // as asked for
  std::vector<ConnectionSnapshot>
      links;  // to other servers, if asked for; `name` is the other server's
};

struct SnapshotRequest {
  bool open = false, closed = false, subscriptions = false;
  bool links = false;
  bool sums = false;  // over the open connections
  uint64_t cid = 0;   // if not 0, `open` copies only the client that monitoring shows with this id
  // Visits no connection, so `connections` and `leaf_links` stay 0.
  bool only_counters = false;
};

// How far a reactor has come with a snapshot that takes several turns.
struct SnapshotPlace {
  size_t slot = 0;
  uint32_t subscription = 0;      // the next slot of subscriptions; 0: no connection is half copied
  ConnectionSnapshot connection;  // the one that is half copied
  size_t work = 0;                // so far; copying one subscription counts 1
};

}  // namespace pipit

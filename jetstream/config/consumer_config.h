// ConsumerConfig: a consumer's configuration, with the same fields as in nats-server 2.15.
//
// It is a plain value; consumer_setup.h has the compact form. The parser leaves omitted fields at
// zero, and consumer_config_check.h fills in the defaults. Durations are in nanoseconds, and -1
// means no limit.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/rfc3339.h"

namespace pipit::js {

enum class DeliverPolicy : uint8_t {
  all,
  last,
  newest,  // "new": only messages stored after the consumer's creation
  by_start_sequence,
  by_start_time,
  last_per_subject,
};
enum class AckPolicy : uint8_t { none, all, explicitly, flow_control };  // "explicit"
enum class ReplayPolicy : uint8_t { instant, original };
enum class PriorityPolicy : uint8_t { none, overflow, pinned_client, prioritized };

// A configuration without its names and filters. The consumers of a device fleet can share it.
struct ConsumerRules {
  std::string description;
  DeliverPolicy deliver_policy = DeliverPolicy::all;
  uint64_t opt_start_seq = 0;
  std::optional<proto::Timestamp> opt_start_time;
  AckPolicy ack_policy = AckPolicy::none;
  int64_t ack_wait_ns = 0;
  int64_t max_deliver = 0;
  std::vector<int64_t> backoff_ns;
  ReplayPolicy replay_policy = ReplayPolicy::instant;
  uint64_t rate_limit_bps = 0;  // bits per second
  std::string sample_freq;
  int64_t max_waiting = 0;
  int64_t max_ack_pending = 0;
  bool flow_control = false;
  bool headers_only = false;
  // Limits for pull requests.
  int64_t max_batch = 0;
  int64_t max_expires_ns = 0;
  int64_t max_bytes = 0;
  // Push consumers have a deliver subject.
  std::string deliver_subject;
  std::string deliver_group;
  int64_t idle_heartbeat_ns = 0;
  int64_t inactive_threshold_ns = 0;
  int64_t num_replicas = 0;
  bool mem_storage = false;
  bool direct = false;    // an unlisted consumer of a server that copies the stream
  bool sourcing = false;  // like `direct`, but durable
  std::map<std::string, std::string, std::less<>> metadata;
  std::optional<proto::Timestamp> pause_until;
  std::vector<std::string> priority_groups;
  PriorityPolicy priority_policy = PriorityPolicy::none;
  int64_t priority_timeout_ns = 0;

  bool operator==(const ConsumerRules&) const = default;

  bool is_push() const { return !deliver_subject.empty(); }
  // True if the consumer counts towards max_consumers, and appears in lists.
  bool is_counted() const { return !direct && !sourcing; }
};

struct ConsumerConfig : ConsumerRules {
  std::string durable_name;
  std::string name;
  std::string filter_subject;
  std::vector<std::string> filter_subjects;

  bool operator==(const ConsumerConfig&) const = default;

  bool is_durable() const { return !durable_name.empty(); }
  // Returns filter_subject or filter_subjects. An empty result matches every subject.
  std::vector<std::string> filters() const {
    return filter_subject.empty() ? filter_subjects : std::vector<std::string>{filter_subject};
  }
};

// Writes the lowest JetStream API level that `config` requires into its metadata, and removes the
// keys that only responses carry.
void set_static_metadata(ConsumerConfig& config);

}  // namespace pipit::js

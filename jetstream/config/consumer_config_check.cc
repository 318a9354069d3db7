#include "jetstream/config/consumer_config_check.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "protocol/api_subjects.h"
#include "protocol/go_duration.h"
#include "protocol/quote.h"
#include "protocol/subject.h"

namespace pipit::js {
namespace {

using Fault = std::optional<ApiError>;

constexpr int64_t kMillisecondNs = 1'000'000;
constexpr int64_t kAckWaitNs = 30'000 * kMillisecondNs;
constexpr int64_t kEphemeralThresholdNs = 5'000 * kMillisecondNs;
constexpr int64_t kPinnedNs = 120'000 * kMillisecondNs;
constexpr int64_t kFlowHeartbeatNs = 1'000 * kMillisecondNs,
                  kFlowHeartbeatMaxNs = 60 * kFlowHeartbeatNs;
constexpr int64_t kMaxWaiting = 512, kMaxAckPending = 1000;

Fault refuse_config(std::string_view why) { return api_error(JsErr::stream_invalid_config, why); }
Fault refuse_pedantic(std::string_view why) { return api_error(JsErr::pedantic, why); }

// Replaces a value below `least` with `instead`. Pedantic mode rejects it.
Fault raise(const ConsumerContext& context, int64_t& value, int64_t least, int64_t instead,
            std::string_view why) {
  if (value >= least) return {};
  if (context.pedantic) return refuse_pedantic(why);
  value = instead;
  return {};
}

Fault complete_numbers(const ConsumerContext& context, ConsumerConfig& config) {
  if (config.max_deliver == 0) config.max_deliver = -1;
  const struct {
    int64_t& value;
    int64_t least, instead;
    std::string_view why;
  } all[] = {
      {config.max_deliver, -1, -1, "max_deliver must be set to -1"},
      {config.max_waiting, 0, 0, "max_waiting must not be negative"},
      {config.max_ack_pending, -1, -1, "max_ack_pending must be set to -1"},
      {config.max_batch, 0, 0, "max_batch must not be negative"},
      {config.max_expires_ns, 0, 0, "max_expires must not be negative"},
      {config.max_bytes, 0, 0, "max_bytes must not be negative"},
      {config.idle_heartbeat_ns, 0, 0, "idle_heartbeat must not be negative"},
      {config.inactive_threshold_ns, 0, 0, "inactive_threshold must not be negative"},
      {config.priority_timeout_ns, 0, 0, "priority_timeout must not be negative"},
  };
  for (const auto& each : all)
    if (Fault fault = raise(context, each.value, each.least, each.instead, each.why)) return fault;
  return {};
}

// Returns the default, or the lowest configured limit if that is lower.
int64_t default_ack_pending(const ConsumerContext& context) {
  int64_t most = kMaxAckPending;
  for (const int64_t limit : {context.server.max_ack_pending, context.account.max_ack_pending})
    if (limit > 0) most = std::min(most, limit);
  return most;
}

Fault complete(const ConsumerContext& context, ConsumerConfig& config) {
  if (Fault fault = complete_numbers(context, config)) return fault;
  if (!config.is_push() && config.max_waiting == 0) config.max_waiting = kMaxWaiting;
  const bool waits =
      config.ack_policy == AckPolicy::explicitly || config.ack_policy == AckPolicy::all;
  if (config.ack_wait_ns == 0 && waits) config.ack_wait_ns = kAckWaitNs;
  if (!config.backoff_ns.empty()) {
    if (context.pedantic && config.ack_wait_ns != config.backoff_ns.front())
      return refuse_pedantic("first backoff value has to equal batch AckWait");
    config.ack_wait_ns = config.backoff_ns.front();
  }
  const ConsumerLimits& limits = context.stream.consumer_limits;
  if (config.max_ack_pending == 0) {
    if (context.pedantic && limits.max_ack_pending > 0)
      return refuse_pedantic("max_ack_pending must be set if it's configured in stream limits");
    config.max_ack_pending = limits.max_ack_pending;
  }
  if (config.inactive_threshold_ns == 0) {
    if (context.pedantic && limits.inactive_threshold_ns > 0)
      return refuse_pedantic("inactive_threshold must be set if it's configured in stream limits");
    config.inactive_threshold_ns = limits.inactive_threshold_ns;
  }
  if (config.inactive_threshold_ns <= 0 && !config.is_durable())
    config.inactive_threshold_ns = kEphemeralThresholdNs;
  if (config.max_ack_pending == 0 && config.ack_policy != AckPolicy::none)
    config.max_ack_pending = default_ack_pending(context);
  if (!config.is_push() && config.max_batch == 0 && context.server.max_request_batch > 0) {
    if (context.pedantic)
      return refuse_pedantic("max_request_batch must be set if it's JetStream limits are set");
    config.max_batch = context.server.max_request_batch;
  }
  if (config.priority_policy == PriorityPolicy::pinned_client && config.priority_timeout_ns == 0)
    config.priority_timeout_ns = kPinnedNs;
  if (config.ack_policy == AckPolicy::flow_control && !context.pedantic) {
    config.flow_control = true;
    if (config.idle_heartbeat_ns == 0) config.idle_heartbeat_ns = kFlowHeartbeatNs;
  }
  return {};
}

Fault check_names(const ConsumerContext& context, const ConsumerConfig& config) {
  if (!config.name.empty() && !is_valid_asset_name(config.name))
    return refuse_config("consumer name can not contain '.', '*', '>', '\\', '/'");
  if (config.is_durable() && !is_valid_asset_name(config.durable_name))
    return refuse_config("consumer durable name can not contain '.', '*', '>', '\\', '/'");
  if (config.num_replicas > 0 && config.num_replicas > context.stream.num_replicas)
    return api_error(JsErr::consumer_replicas_exceed_stream);
  if (config.num_replicas < 0) return api_error(JsErr::replicas_negative);
  return {};
}

Fault check_acks(const ConsumerConfig& config) {
  if (std::any_of(config.backoff_ns.begin(), config.backoff_ns.end(),
                  [](int64_t span) { return span < 0; }))
    return api_error(JsErr::consumer_backoff_negative);
  if (config.ack_wait_ns < 0) return api_error(JsErr::consumer_ack_wait_negative);
  if (config.ack_policy == AckPolicy::flow_control) {
    if (!config.is_push()) return api_error(JsErr::consumer_ack_fc_requires_push);
    if (!config.flow_control) return api_error(JsErr::consumer_ack_fc_requires_fc);
    if (config.idle_heartbeat_ns < kFlowHeartbeatNs ||
        config.idle_heartbeat_ns > kFlowHeartbeatMaxNs)
      return refuse_config("flow control ack policy heartbeat needs to be between 1s and 1m0s");
    if (config.max_ack_pending <= 0)
      return api_error(JsErr::consumer_ack_fc_requires_max_ack_pending);
    if (config.ack_wait_ns != 0 || !config.backoff_ns.empty())
      return api_error(JsErr::consumer_ack_fc_requires_no_ack_wait);
    if (config.max_deliver > 0) return api_error(JsErr::consumer_ack_fc_requires_no_max_deliver);
  }
  if (!config.backoff_ns.empty() && config.max_deliver != -1 &&
      static_cast<int64_t>(config.backoff_ns.size()) > config.max_deliver)
    return api_error(JsErr::consumer_max_deliver_backoff);
  if (config.description.size() > kDescriptionBytesMax)
    return api_error(JsErr::consumer_description_too_long, std::to_string(kDescriptionBytesMax));
  return {};
}

Fault check_push(const ConsumerContext& context, const ConsumerConfig& config) {
  const std::string& subject = config.deliver_subject;
  if (proto::has_wildcard(subject)) return api_error(JsErr::consumer_deliver_to_wildcards);
  if (!proto::is_valid_subject(subject) || is_reserved_destination(subject))
    return api_error(JsErr::consumer_invalid_deliver_subject);
  const auto& taken = context.stream.subjects;
  if (std::any_of(taken.begin(), taken.end(),
                  [&](const std::string& each) { return proto::is_subset(subject, each); }))
    return api_error(JsErr::consumer_deliver_cycle);
  if (config.max_waiting != 0) return api_error(JsErr::consumer_push_max_waiting);
  if (config.max_ack_pending > 0 && config.ack_policy == AckPolicy::none)
    return api_error(JsErr::consumer_max_pending_ack_policy_required);
  if (config.idle_heartbeat_ns > 0 && config.idle_heartbeat_ns < 100 * kMillisecondNs)
    return api_error(JsErr::consumer_small_heartbeat);
  return {};
}

Fault check_pull(const ConsumerContext& context, const ConsumerConfig& config) {
  if (config.ack_policy == AckPolicy::none && context.stream.retention == Retention::workqueue)
    return api_error(JsErr::consumer_pull_requires_ack);
  if (config.rate_limit_bps > 0) return api_error(JsErr::consumer_pull_with_rate_limit);
  if (config.idle_heartbeat_ns > 0) return api_error(JsErr::consumer_heartbeat_requires_push);
  if (config.flow_control) return api_error(JsErr::consumer_fc_requires_push);
  if (config.max_expires_ns != 0 && config.max_expires_ns < kMillisecondNs)
    return api_error(JsErr::consumer_max_expires_too_small);
  const int64_t most = context.server.max_request_batch;
  if (most > 0 && config.max_batch > most)
    return api_error(JsErr::consumer_max_batch_exceeded, std::to_string(most));
  return {};
}

Fault check_excess(const ConsumerContext& context, const ConsumerConfig& config) {
  const ConsumerLimits& limits = context.stream.consumer_limits;
  for (const int64_t limit :
       {context.server.max_ack_pending, context.account.max_ack_pending, limits.max_ack_pending})
    if (limit > 0 && config.max_ack_pending > limit)
      return api_error(JsErr::consumer_max_ack_pending_excess, std::to_string(limit));
  if (limits.inactive_threshold_ns > 0 &&
      config.inactive_threshold_ns > limits.inactive_threshold_ns)
    return api_error(JsErr::consumer_inactive_threshold_excess,
                     proto::format_go_duration(limits.inactive_threshold_ns));
  if (config.direct) {
    if (!config.is_push()) return api_error(JsErr::consumer_direct_requires_push);
    if (config.is_durable()) return api_error(JsErr::consumer_direct_requires_ephemeral);
  }
  return {};
}

Fault check_filters(const ConsumerConfig& config) {
  constexpr std::string_view kInvalidSubject = "invalid subject";
  if (!config.filter_subject.empty() && !config.filter_subjects.empty())
    return api_error(JsErr::consumer_duplicate_filters);
  if (!config.filter_subject.empty() && !proto::is_valid_subject(config.filter_subject))
    return refuse_config(kInvalidSubject);
  const auto& filters = config.filter_subjects;
  if (std::find(filters.begin(), filters.end(), "") != filters.end())
    return api_error(JsErr::consumer_empty_filter);
  // Only a wildcard filter can contain another filter, so literal filters are checked by a lookup.
  std::unordered_map<std::string_view, size_t> literals;
  std::vector<size_t> patterns;
  for (size_t i = 0; i < filters.size(); ++i)
    if (proto::has_wildcard(filters[i]))
      patterns.push_back(i);
    else
      ++literals[filters[i]];
  uint64_t compared = 0;
  for (size_t i = 0; i < filters.size(); ++i) {
    if (!proto::is_valid_subject(filters[i])) return refuse_config(kInvalidSubject);
    if (const auto same = literals.find(filters[i]); same != literals.end() && same->second > 1)
      return api_error(JsErr::consumer_overlapping_filters);
    for (const size_t j : patterns) {
      if (++compared > kComparisonsMax) return refuse_config("too many filter subjects to compare");
      if (i != j && proto::is_subset(filters[i], filters[j]))
        return api_error(JsErr::consumer_overlapping_filters);
    }
  }
  return {};
}

Fault check_start(const ConsumerConfig& config) {
  const auto refuse = [](std::string_view policy, std::string_view what) -> Fault {
    return api_error(JsErr::consumer_invalid_policy, "consumer delivery policy is deliver " +
                                                         std::string(policy) + ", but optional " +
                                                         std::string(what));
  };
  const auto also = [&](std::string_view policy, std::string_view start) {
    return refuse(policy, "start " + std::string(start) + " is also set");
  };
  const bool seq = config.opt_start_seq > 0, time = config.opt_start_time.has_value();
  switch (config.deliver_policy) {
    case DeliverPolicy::by_start_sequence:
      if (!seq) return refuse("by start sequence", "start sequence is not set");
      if (time) return also("by start sequence", "time");
      return {};
    case DeliverPolicy::by_start_time:
      if (!time) return refuse("by start time", "start time is not set");
      if (seq) return also("by start time", "start sequence");
      return {};
    case DeliverPolicy::all:
    case DeliverPolicy::last:
    case DeliverPolicy::newest:
    case DeliverPolicy::last_per_subject:
      break;
  }
  const std::string_view name = config.deliver_policy == DeliverPolicy::all    ? "all"
                                : config.deliver_policy == DeliverPolicy::last ? "last"
                                : config.deliver_policy == DeliverPolicy::newest
                                    ? "new"
                                    : "last per subject";
  if (seq) return also(name, "sequence");
  if (time) return also(name, "time");
  if (config.deliver_policy == DeliverPolicy::last_per_subject && config.filters().empty())
    return refuse(name, "filter subject is not set");
  return {};
}

Fault check_sampling(const ConsumerConfig& config) {
  std::string_view text = config.sample_freq;
  if (text.empty()) return {};
  if (text.ends_with('%')) text.remove_suffix(1);
  const std::string_view digits = text.starts_with('+') ? text.substr(1) : text;
  int64_t percent = 0;
  const char* const end = digits.data() + digits.size();
  const auto [behind, status] = std::from_chars(digits.data(), end, percent);
  std::string why = "<nil>";
  if (digits.empty() || behind != end || status == std::errc::invalid_argument)
    why = "strconv.Atoi: parsing " + proto::quoted(text) + ": invalid syntax";
  else if (status != std::errc())
    why = "strconv.Atoi: parsing " + proto::quoted(text) + ": value out of range";
  else if (percent >= 0)
    return {};
  return api_error(JsErr::consumer_invalid_sampling, why);
}

Fault check_groups(const ConsumerConfig& config) {
  if (config.priority_policy == PriorityPolicy::none) {
    if (!config.priority_groups.empty()) return api_error(JsErr::consumer_groups_without_policy);
    if (config.priority_timeout_ns > 0) return api_error(JsErr::consumer_pinned_without_policy);
    return {};
  }
  if (config.is_push()) return api_error(JsErr::consumer_push_with_groups);
  if (config.priority_groups.empty()) return api_error(JsErr::consumer_policy_without_groups);
  for (const std::string& group : config.priority_groups) {
    if (group.empty()) return api_error(JsErr::consumer_empty_group_name);
    if (!is_priority_group(group)) return api_error(JsErr::priority_group_invalid);
  }
  return {};
}

Fault check_rest(const ConsumerContext& context, const ConsumerConfig& config) {
  if (Fault fault = check_sampling(config)) return fault;
  if (config.flow_control && config.idle_heartbeat_ns == 0)
    return api_error(JsErr::consumer_fc_needs_heartbeats);
  if (config.is_durable() && !config.name.empty() && config.name != config.durable_name)
    return api_error(JsErr::consumer_durable_and_name_mismatch);
  size_t bytes = 0;
  for (const auto& [key, value] : config.metadata) bytes += key.size() + value.size();
  if (bytes > kMetadataBytesMax)
    return api_error(JsErr::consumer_metadata_length,
                     std::to_string(kMetadataBytesMax / 1024) + "KB");
  if (Fault fault = check_groups(config)) return fault;
  if (context.stream.placement && !context.stream.placement->preferred.empty())
    return refuse_config("preferred server not permitted in placement");
  return {};
}

std::optional<ApiError> not_updatable(std::string_view what) {
  return api_error(JsErr::consumer_create, std::string(what) + " can not be updated");
}

}  // namespace

std::optional<ApiError> check_stored_consumer(const StreamConfig& stream, ConsumerConfig& config) {
  StreamConfig unlimited;
  unlimited.subjects = stream.subjects;
  unlimited.num_replicas = 1;
  config.num_replicas = std::min<decltype(config.num_replicas)>(config.num_replicas,
                                                                1);  // it may come from a cluster
  return check_consumer({unlimited, {}, {}}, config);
}

std::optional<ApiError> check_consumer(const ConsumerContext& context, ConsumerConfig& config) {
  if (Fault fault = complete(context, config)) return fault;
  if (Fault fault = check_names(context, config)) return fault;
  if (Fault fault = check_acks(config)) return fault;
  if (Fault fault = config.is_push() ? check_push(context, config) : check_pull(context, config))
    return fault;
  if (Fault fault = check_excess(context, config)) return fault;
  if (Fault fault = check_filters(config)) return fault;
  if (Fault fault = check_start(config)) return fault;
  return check_rest(context, config);
}

int64_t max_consumers(const ConsumerContext& context) {
  int64_t most = context.stream.max_consumers;
  const int64_t of_account = context.account.max_consumers;
  if (most <= 0 || (of_account > 0 && of_account < most)) most = of_account;
  if (most <= 0) most = context.server.default_max_consumers;
  return std::max<int64_t>(most, 0);
}

std::optional<ApiError> check_consumer_update(const ConsumerConfig& old, const ConsumerConfig& now,
                                              bool is_heard) {
  if (old.deliver_policy != now.deliver_policy) return not_updatable("deliver policy");
  if (old.mem_storage != now.mem_storage) return not_updatable("storage type");
  if (old.direct != now.direct) return not_updatable("direct");
  if (old.sourcing != now.sourcing) return not_updatable("sourcing");
  if (old.opt_start_seq != now.opt_start_seq) return not_updatable("start sequence");
  const bool times = old.opt_start_time.has_value();
  if (times != now.opt_start_time.has_value() ||
      (times && (old.opt_start_time->seconds != now.opt_start_time->seconds ||
                 old.opt_start_time->nanos != now.opt_start_time->nanos)))
    return not_updatable("start time");
  if (old.ack_policy != now.ack_policy) return not_updatable("ack policy");
  if (old.replay_policy != now.replay_policy) return not_updatable("replay policy");
  if (old.idle_heartbeat_ns != now.idle_heartbeat_ns) return not_updatable("heart beats");
  if (old.flow_control != now.flow_control) return not_updatable("flow control");
  if (old.deliver_subject != now.deliver_subject) {
    if (!old.is_push())
      return api_error(JsErr::consumer_create, "can not update pull consumer to push based");
    if (!now.is_push())
      return api_error(JsErr::consumer_create, "can not update push consumer to pull based");
    if (is_heard) return api_error(JsErr::consumer_name_exists);
  }
  if (old.max_waiting != now.max_waiting) return not_updatable("max waiting");
  return {};
}

bool same_consumer(const ConsumerConfig& old, ConsumerConfig config) {
  for (const std::string_view key : {kServerVersionKey, kServerLevelKey, kRequiredLevelKey})
    if (const auto found = config.metadata.find(key); found != config.metadata.end())
      config.metadata.erase(found);
  if (const auto level = old.metadata.find(kRequiredLevelKey); level != old.metadata.end())
    config.metadata.insert(*level);
  return config == old;
}

bool is_priority_group(std::string_view name) {
  constexpr std::string_view kCharacters =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_/=";
  return !name.empty() && name.size() <= 16 && name.find_first_not_of(kCharacters) == name.npos;
}

bool is_reserved_destination(std::string_view subject) {
  for (const std::string_view prefix : {"_R_.", "_GR_.", "$GR."})
    if (subject.starts_with(prefix)) return true;
  return proto::is_jetstream_api_subject(subject) || subject == "$JS.EVENT" ||
         subject.starts_with("$JS.EVENT.");
}

}  // namespace pipit::js

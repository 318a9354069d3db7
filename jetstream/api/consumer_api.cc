#include "jetstream/api/consumer_api.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "jetstream/config/job_keys.h"
#include "jetstream/config/memory_sizes.h"
#include "jetstream/consumer/consumer_log.h"
#include "jetstream/consumer/consumer_memory.h"
#include "jetstream/consumer/message_search.h"
#include "jetstream/consumer/replays.h"
#include "jetstream/setup/pattern_set.h"
#include "jetstream/stream/stream.h"
#include "protocol/subject.h"
#include "protocol/to_size.h"

namespace pipit::js {
namespace {

// How long an ephemeral consumer lives without use, if it does not say.
constexpr int64_t kUnusedNs = 5'000'000'000;
constexpr size_t kNameLetters = 8;

// The server writes it, and it changes with the user's rate and with the id of the user's server.
ConsumerConfig without_permit(ConsumerConfig config) {
  config.metadata.erase(std::string(kPermitKey));
  return config;
}

// In a work queue, no two consumers may want the same message.
std::optional<ApiError> check_partition(const StreamSetup& stream, const ConsumerConfig& config) {
  if (stream.config.retention != Retention::workqueue || !config.is_counted()) return {};
  const std::vector<std::string> wanted = config.filters();
  if (wanted.empty() && stream.consumers->has_overlap(">", config.name))
    return api_error(JsErr::consumer_wq_multiple_unfiltered);
  for (const std::string& filter : wanted)
    if (stream.consumers->has_overlap(filter, config.name))
      return api_error(JsErr::consumer_wq_not_unique);
  return {};
}

// A job has one consumer, which has to say that it is done.
std::optional<ApiError> check_workqueue(const StreamSetup& stream, const ConsumerConfig& config) {
  if (stream.config.retention != Retention::workqueue || !config.is_counted()) return {};
  if (config.ack_policy != AckPolicy::explicitly && config.ack_policy != AckPolicy::flow_control)
    return api_error(JsErr::consumer_wq_requires_explicit_ack);
  if (config.deliver_policy != DeliverPolicy::all)
    return api_error(JsErr::consumer_wq_not_deliver_all);
  return check_partition(stream, config);
}

}  // namespace

// Who is told of messages finds those that were published before.
void ConsumerApi::settle(const StreamSetup& stream) {
  homes_.catch_up(stream.name());
  commits_.begin();
  if (const auto state = stream.store->state(stream.id))
    (void)commits_.wait(state.value().ticket, stream.ack_when);
}

std::string ConsumerApi::new_name(const StreamSetup& stream) const {
  for (;;) {
    const std::string id = settings_.new_id();
    std::string name = id.substr(id.size() - std::min(id.size(), kNameLetters));
    if (stream.consumers->find(name) == nullptr) return name;
  }
}

// Runs `change` on the stream's reactor, and waits until its ticket is safe.
template <class Change>
std::optional<ApiError> ConsumerApi::change(const SetupRef& stream, const Change& change) {
  const auto result = std::make_shared<Result<store::Ticket>>(
      Error{Errc::closed, 0, "consumer", "the server stops"});
  commits_.begin();
  homes_.run(homes_.of(stream->name()), [result, stream, change](Shard& shard) {
    if (Stream* const there = shard.find(stream->name())) *result = change(there->consumers());
  });
  if (!*result && result->error().code == Errc::conflict)
    return api_error(JsErr::consumer_create, result->error().text);
  if (!*result) return api_error(JsErr::consumer_store_failed, result->error().text);
  const AckWhen when = result->value() == 0 ? AckWhen::at_once : stream->ack_when;
  if (auto safe = commits_.wait(result->value(), when); !safe)
    return api_error(JsErr::consumer_store_failed, safe.error().text);
  return {};
}

std::optional<ApiError> ConsumerApi::check_room(const ConsumerContext& context,
                                                const StreamSetup& stream,
                                                const ConsumerConfig& config) const {
  if (!config.is_counted()) return {};
  const int64_t most = max_consumers(context);
  if (most <= 0 || stream.consumers->count() < to_size(most)) return {};
  int64_t counted = 0;
  for (const ConsumerRef& each : stream.consumers->all()) counted += each->rules().is_counted();
  if (counted >= most) return api_error(JsErr::maximum_consumers_limit);
  return {};
}

std::optional<ApiError> ConsumerApi::create(const SetupRef& stream, ConsumerConfigRequest request,
                                            bool by_server, ConsumerState& out) {
  ConsumerConfig& config = request.config;
  const ConsumerContext context{stream->config, settings_.account_limits(),
                                settings_.consumer_limits(), request.pedantic};
  const ConsumerRef old = config.name.empty() ? nullptr : stream->consumers->find(config.name);
  // Of one that is there only PAUSE changes this.
  if (old != nullptr) config.pause_until = old->rules().pause_until;
  set_static_metadata(config);
  if (auto fault = check_consumer(context, config)) return fault;
  if (auto fault = check_job_keys(config)) return fault;
  if (old != nullptr) {
    if (request.action == ConsumerAction::create &&
        !same_consumer(without_permit(old->config()), without_permit(config)))
      return api_error(JsErr::consumer_already_exists);
    if (auto fault = check_partition(*stream, config)) return fault;
    if (auto fault = update(stream, old, std::move(config))) return fault;
    const ConsumerRef now = stream->consumers->find(old->name());
    if (now == nullptr || !look(stream, now, out)) return api_error(JsErr::consumer_does_not_exist);
    if (out.fault) return api_error(JsErr::consumer_store_failed, out.fault->text);
    return {};
  }
  if (request.action == ConsumerAction::update) return api_error(JsErr::consumer_does_not_exist);
  // MQTT reads its sessions with such a consumer. Without them no device could connect and acknowledge.
  const bool is_own_reader = by_server && !config.is_durable();
  if (auto full = check_room(context, *stream, config)) return full;
  if (auto fault = check_workqueue(*stream, config)) return fault;
  if (config.durable_name.size() > kNameBytesMax || config.name.size() > kNameBytesMax)
    return api_error(JsErr::consumer_name_too_long, std::to_string(kNameBytesMax));
  if (config.name.empty()) config.name = new_name(*stream);
  if (const auto owner = new_consumer_owner(settings_, stream->name(), config.name);
      !is_own_reader && !owner->may_start(kMemoryOfConsumer))
    return insufficient_memory(owner->refuse(kMemoryOfConsumer));
  return add(stream, std::move(config), out);
}

std::optional<ApiError> ConsumerApi::add(const SetupRef& stream, ConsumerConfig config,
                                         ConsumerState& out) {
  if (!config.is_durable() && config.inactive_threshold_ns <= 0)
    config.inactive_threshold_ns = kUnusedNs;
  const int64_t created_ns = clock_.wall_ns();
  Result<store::StreamId> notes = store::StreamId{0};
  if (!config.mem_storage && !config.direct) notes = ConsumerLog::open(*stream);
  if (!notes) return api_error(JsErr::consumer_store_failed, notes.error().text);
  const ConsumerRef consumer = stream->consumers->make(config, created_ns, notes.value());
  settle(*stream);
  auto found = find_start(*stream, config);
  if (!found) return api_error(JsErr::consumer_store_failed, found.error().text);
  const auto start = std::make_shared<const ConsumerStart>(std::move(found).value());
  if (auto failed = change(stream, [consumer, start](Consumers& consumers) {
        return consumers.add(consumer, *start);
      }))
    return failed;
  // As it was when it was made: it may have delivered since.
  out.consumer = consumer;
  out.report.delivered.stream = out.report.ack_floor.stream = start->told_seq - 1;
  out.report.push_bound = consumer->rules().is_push() && is_heard(stream, consumer);
  out.pending = start->pending.messages;
  return {};
}

void ConsumerApi::begin(const SetupRef& stream, const ConsumerRef& consumer) {
  const size_t home = homes_.of(stream->name());
  const auto deliver = [&homes = homes_, home, stream, consumer] {
    homes.post(home, [&shard = homes.shard(home), stream, consumer] {
      if (Stream* const there = shard.find(stream->name()))
        there->consumers().begin(consumer->name());
    });
  };
  // In the turn after the answer's, which has shown that to all reactors.
  homes_.post(0, [&homes = homes_, deliver] { homes.post(0, deliver); });
}

// Does anybody listen where a push consumer delivers?
bool ConsumerApi::is_heard(const SetupRef& stream, const ConsumerRef& consumer) {
  const auto heard = std::make_shared<bool>(false);
  homes_.run(homes_.of(stream->name()), [heard, stream, consumer](Shard& shard) {
    if (Stream* const there = shard.find(stream->name()))
      *heard = there->consumers().is_bound(consumer->rules());
  });
  return *heard;
}

std::optional<ApiError> ConsumerApi::update(const SetupRef& stream, const ConsumerRef& old,
                                            ConsumerConfig config) {
  if (!config.is_durable() && config.inactive_threshold_ns <= 0)
    config.inactive_threshold_ns = kUnusedNs;
  const bool moves =
      old->rules().is_push() && old->rules().deliver_subject != config.deliver_subject;
  const bool heard = moves && is_heard(stream, old);
  if (auto fault = check_consumer_update(old->config(), config, heard)) return fault;
  const ConsumerRef now = stream->consumers->make(config, old->created_ns(), old->notes());
  return change(stream, [now](Consumers& consumers) { return consumers.update(now); });
}

std::optional<ApiError> ConsumerApi::pause(const SetupRef& stream, const ConsumerRef& consumer,
                                           std::optional<proto::Timestamp> until) {
  ConsumerConfig config = consumer->config();
  config.pause_until = until;
  set_static_metadata(config);
  return update(stream, consumer, std::move(config));
}

std::optional<ApiError> ConsumerApi::remove(const SetupRef& stream, const ConsumerRef& consumer) {
  // The store comes first, so that a deletion that fails changes nothing.
  if (consumer->notes() != 0) {
    const auto forget = [&] {
      auto ticket = ConsumerLog(*stream->store, consumer->notes()).forget(consumer->name());
      stream->store->write_out();
      return ticket;
    };
    const auto safe = commits_.delete_and_wait(forget, stream->ack_when);
    if (!safe) return api_error(JsErr::consumer_store_failed, safe.error().text);
  }
  const auto fault = change(stream, [consumer](Consumers& consumers) {
    const auto gone = consumers.remove(consumer->name(), true);
    return gone ? *gone : Result<store::Ticket>(0);
  });
  // The deletion is committed, even if the notes that the consumer has written since could not be removed.
  return consumer->notes() != 0 ? std::nullopt : fault;
}

std::optional<ApiError> ConsumerApi::reset(const SetupRef& stream, const ConsumerRef& consumer,
                                           uint64_t& seq, ConsumerState& out) {
  const ConsumerConfig config = consumer->config();
  ConsumerState before;
  if (!look(stream, consumer, before)) return api_error(JsErr::consumer_invalid_reset, "closed");
  if (seq == 0) {
    seq = before.report.ack_floor.stream + 1;
  } else if (config.deliver_policy == DeliverPolicy::by_start_sequence) {
    if (seq < config.opt_start_seq)
      return api_error(JsErr::consumer_invalid_reset, "below start seq");
  } else if (config.deliver_policy == DeliverPolicy::by_start_time) {
    const auto first = stream->store->first_since(stream->id, config.opt_start_time->unix_ns());
    if (!first) return api_error(JsErr::consumer_store_failed, first.error().text);
    if (seq < first.value()) return api_error(JsErr::consumer_invalid_reset, "below start time");
  } else if (config.deliver_policy != DeliverPolicy::all) {
    return api_error(JsErr::consumer_invalid_reset, "not allowed");
  }
  const auto start = start_again(*stream, config, seq);
  if (!start) return api_error(JsErr::consumer_invalid_reset, start.error().text);
  if (auto failed = change(stream, [consumer, seq, start = start.value()](Consumers& consumers) {
        return consumers.reset(consumer->name(), seq, start);
      }))
    return failed;
  out.consumer = consumer;
  out.report.delivered.stream = out.report.ack_floor.stream = seq - 1;
  out.report.waiting = before.report.waiting;
  out.report.push_bound = before.report.push_bound;
  out.report.pinned = before.report.pinned;
  out.report.pinned_ns = before.report.pinned_ns;
  out.pending = start.value().pending.messages;
  return {};
}

std::optional<ApiError> ConsumerApi::replay(const SetupRef& stream, const ConsumerRef& consumer,
                                            ReplayOrder& order) {
  homes_.catch_up(stream->name());  // with the acknowledgements that were sent before
  const auto shared = std::make_shared<ReplayOrder>(std::move(order));
  if (auto failed = change(stream, [consumer, shared](Consumers& consumers) {
        return consumers.replay(consumer->name(), *shared);
      }))
    return failed;
  order = std::move(*shared);
  return {};
}

void ConsumerApi::messages_went(const SetupRef& stream, uint64_t seq) {
  if (stream->consumers->count() == 0) return;
  homes_.run(homes_.of(stream->name()), [stream, seq](Shard& shard) {
    Stream* const there = shard.find(stream->name());
    if (there == nullptr) return;
    if (seq != 0) there->consumers().deleted(seq);
    there->consumers().messages_went();
  });
}

void ConsumerApi::purged(const SetupRef& stream, const std::string& pattern,
                         uint64_t committed_seq) {
  if (stream->consumers->count() == 0) return;
  const auto state = stream->store->committed(stream->id, store::Patience::wait);
  if (!state) return;
  const uint64_t below = state.value().first_seq;
  uint64_t matching_below = 0;
  if (proto::is_valid_subject(pattern))
    if (const auto left = stream->store->list(stream->id, filter_of(pattern), below, 1))
      matching_below = left.value().empty() ? committed_seq + 1
                                            : std::min(left.value().front(), committed_seq + 1);
  homes_.run(homes_.of(stream->name()), [stream, below, pattern, matching_below](Shard& shard) {
    if (Stream* const there = shard.find(stream->name()); there != nullptr && below > 0)
      there->consumers().purged(below, pattern, matching_below);
  });
}

std::optional<ApiError> ConsumerApi::unpin(const SetupRef& stream, const ConsumerRef& consumer,
                                           const std::string& group) {
  const auto& groups = consumer->rules().priority_groups;
  if (std::find(groups.begin(), groups.end(), group) == groups.end())
    return api_error(JsErr::consumer_invalid_group);
  homes_.run(homes_.of(stream->name()), [stream, consumer, group](Shard& shard) {
    if (Stream* const there = shard.find(stream->name()))
      there->consumers().unpin(consumer->name(), group);
  });
  return {};
}

bool ConsumerApi::look(const SetupRef& stream, const ConsumerRef& consumer, ConsumerState& out) {
  settle(*stream);
  const auto report = std::make_shared<std::optional<ConsumerReport>>();
  homes_.run(homes_.of(stream->name()), [report, stream, consumer](Shard& shard) {
    if (Stream* const there = shard.find(stream->name()))
      *report = there->consumers().report(consumer->name());
  });
  if (!*report) return false;
  out.consumer = consumer;
  out.report = **report;
  const auto pending = count_pending(*stream, out.report);
  out.pending = pending.value_or(0);
  if (!pending) out.fault = pending.error();
  return true;
}

bool ConsumerApi::look_now(Stream& there, const StreamSetup& stream, const ConsumerRef& consumer,
                           ConsumerState& out) const {
  const auto state = stream.store->state_now(stream.id);
  if (there.defers() || !state || !commits_.is_over(state.value().ticket, stream.ack_when))
    return false;
  auto report = there.consumers().report(consumer->name());
  if (!report) return false;
  const auto counted =
      report->filter->count(*stream.store, stream.id, report->next_seq, store::Patience::now);
  if (!counted) return false;
  out.consumer = consumer;
  out.pending = report->lasts + counted.value().messages;
  out.report = std::move(*report);
  return true;
}

}  // namespace pipit::js

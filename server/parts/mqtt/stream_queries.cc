#include "server/parts/mqtt/stream_queries.h"

#include <algorithm>
#include <utility>

#include "pipit_config.h"
#include "protocol/jetstream/ack_subject.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/short_hash.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/js_api_client.h"
#include "server/parts/jetstream/setup/jetstream_setup.h"
#include "server/parts/mqtt/records.h"
#if PIPIT_JETSTREAM
#include "jetstream/config/consumer_config_check.h"
#include "jetstream/config/job_keys.h"
#include "jetstream/jetstream.h"
#include "jetstream/stream/republish.h"
#include "jetstream/stream/storage_limits.h"
#include "jetstream/stream/stream.h"
#include "server/parts/jetstream/js_host.h"
#include "server/parts/jetstream/setup/acking_streams.h"
#endif

namespace pipit::mqtt {

const QueueState* QueueStats::find(std::string_view name) const {
  const auto found = std::ranges::find(queues, name, &QueueState::name);
  return found == queues.end() ? nullptr : &*found;
}

bool has_streams(const Broker& broker, std::string_view account) {
  return PIPIT_JETSTREAM && has_jetstream(broker, account);
}

bool stream_exists(const Broker& broker, std::string_view account, std::string_view name) {
  return PIPIT_JETSTREAM && has_stream(broker, account, name);
}

bool is_retriable(const Result<void>& result) {
  return may_pass(result) || cause_of(result) == js::Cause::disk_error;
}

bool is_unacceptable(const Result<void>& result, const proto::Message& message) {
  // The store allows 65,535 bytes, which include the prefix of a copy.
  constexpr size_t kLongSubject = 65'000;
  if (result.error().api_error == 0 || is_retriable(result)) return false;
  const js::JsErr error{result.error().api_error};
  if (error != js::JsErr::store_failed) return error != js::JsErr::sealed;
  return cause_of(result) == js::Cause::other && message.subject.size() > kLongSubject;
}

bool awaits_stream(const JsApiClient& api, const Result<void>& result) {
  return result.error().code == Errc::no_responders &&
         has_streams(api.reactor().broker(), api.account().name);
}

#if PIPIT_JETSTREAM
namespace {

js::Manager* manager_of(const Broker& broker, const Account& account) {
  return broker.jetstream == nullptr ? nullptr : broker.jetstream->find(account.name);
}

js::SetupRef setup_of(const Broker& broker, const Account& account, std::string_view stream) {
  const js::Manager* const manager = manager_of(broker, account);
  return manager == nullptr ? nullptr : manager->catalogue().find(stream);
}

bool takes_all(const js::ConsumerRef& consumer) {
  return consumer != nullptr &&
         consumer->filter().patterns() == std::vector{std::string(kQueueSubjects) + ">"};
}

std::vector<std::string> queue_patterns_in(std::vector<std::string> filters) {
  for (std::string& filter : filters) filter.erase(0, kQueueSubjects.size());
  std::ranges::sort(filters);
  return filters;
}

QueueState state_of(const js::ConsumerSetup& consumer, const js::DeliveryState& delivery) {
  const js::ConsumerConfig config = consumer.config();
  QueueState state;
  state.is_narrowed = consumer.filter().is_narrowed();
  state.name = config.name;
  state.patterns = queue_patterns_in(config.filters());
  state.delivered_seq = delivery.delivered().stream;
  for (const auto& [seq, pending] : delivery.pending())
    state.unacknowledged.push_back({seq, pending.consumer_seq});
  state.start_seq = config.opt_start_seq;
  state.ack_wait_ns = config.ack_wait_ns;
  state.max_ack_pending = config.max_ack_pending;
  state.in_memory = config.mem_storage;
  return state;
}

// Returns false if the stream is not on this reactor.
bool look_here(Reactor& here, const Account& account, const std::vector<std::string>& names,
               const std::optional<PatternChange>& change, QueueStats& look) {
  js::Manager* const manager = manager_of(here.broker(), account);
  if (manager == nullptr) return false;
  js::Shard* const shard = manager->find_shard(here.index());
  js::Stream* const stream = shard == nullptr ? nullptr : shard->find(std::string(kQueueStream));
  if (stream == nullptr) return false;
  const js::StreamSetup& setup = stream->setup();
  if (change) {
    if (takes_all(setup.consumers->find(names.front())))
      stream->consumers().narrow(names.front(), change->removed, change->added);
    // The consumer needs a turn to follow its new filter.
    if (shard->host() != nullptr) static_cast<JsHost*>(shard->host())->wake();
    return true;
  }
  if (const auto state = setup.store->state(setup.id, js::store::Patience::now))
    look.last_seq = state.value().last_seq;
  for (const std::string& name : names) {
    const js::ConsumerRef consumer = setup.consumers->find(name);
    const auto saved = stream->consumers().state_of(name);
    if (consumer == nullptr || !saved) continue;
    js::DeliveryState delivery(consumer->rules().ack_policy, 1);
    if (delivery.decode(saved->encoded)) look.queues.push_back(state_of(*consumer, delivery));
  }
  return true;
}

}  // namespace

bool has_reached_limit(const JsApiClient& api, const Result<void>& result) {
  const js::Manager* const manager = manager_of(api.reactor().broker(), api.account());
  return manager != nullptr && is_lack_of_room(result) && manager->settings().max->file != 0 &&
         manager->settings().account_limits().max_storage != 0;
}

bool has_most_queues(const Broker& broker, const Account& account) {
  const js::Manager* const manager = manager_of(broker, account);
  const js::SetupRef stream = manager ? manager->catalogue().find(kQueueStream) : nullptr;
  if (stream == nullptr) return false;
  const js::Settings& settings = manager->settings();
  const int64_t most =
      js::max_consumers({stream->config, settings.account_limits(), settings.consumer_limits()});
  return most > 0 && std::cmp_greater_equal(stream->consumers->count(), most);
}

std::vector<std::string> queue_names(const Broker& broker, const Account& account) {
  std::vector<std::string> names;
  const js::Manager* const manager = manager_of(broker, account);
  if (const js::SetupRef stream = manager ? manager->catalogue().find(kQueueStream) : nullptr)
    for (const js::ConsumerRef& each : stream->consumers->all()) names.push_back(each->name());
  return names;
}

bool may_have_queue(const Broker& broker, const Account& account, std::string_view queue) {
  const js::SetupRef stream = setup_of(broker, account, kQueueStream);
  return stream != nullptr &&
         (stream->consumers->find(queue) != nullptr || !stream->consumers->fault().empty());
}

std::vector<std::string> stored_patterns(const Broker& broker, const Account& account,
                                         std::string_view queue) {
  const js::Manager* const manager = manager_of(broker, account);
  const js::SetupRef stream = manager ? manager->catalogue().find(kQueueStream) : nullptr;
  const js::ConsumerRef consumer = stream ? stream->consumers->find(queue) : nullptr;
  return queue_patterns_in(consumer ? consumer->filter().patterns() : std::vector<std::string>());
}

bool is_acking_stream(const JsApiClient& api, std::string_view stream) {
  const js::SetupRef setup = setup_of(api.reactor().broker(), api.account(), stream);
  return setup != nullptr && js::acks_for_mqtt(setup->config);
}

bool exceeds_max_bytes(const JsApiClient& api, std::string_view stream, std::string_view subject,
                       std::string_view headers, std::string_view payload) {
  const js::SetupRef setup = setup_of(api.reactor().broker(), api.account(), stream);
  return setup != nullptr && setup->config.max_bytes > 0 &&
         std::cmp_greater(js::counted_size(*setup, subject, headers, payload),
                          setup->config.max_bytes);
}

// The names distinguish edges whose stores were cloned from one image.
std::string scope_of_received(const Broker& broker, const Account& account) {
  const js::SetupRef setup = setup_of(broker, account, kReceivedStream);
  return proto::short_hash(broker.options.server_name + " " + broker.options.jetstream.domain +
                           " " + std::to_string(setup == nullptr ? 0 : setup->life_ns()));
}

ReceivedUsage usage_of_received(const JsApiClient& api) {
  const js::SetupRef setup = setup_of(api.reactor().broker(), api.account(), kReceivedStream);
  if (setup == nullptr) return {};
  const js::store::StreamState state =
      setup->store->state(setup->id, js::store::Patience::now).value_or({});
  return {state.bytes, state.last_seq + (state.last_seq - state.messages)};
}

bool was_rolled_back(const Broker& broker, const js::AcceptedMessage& message) {
  return broker.jetstream != nullptr &&
         broker.jetstream->storage().commits().outcome(message.ticket, js::AckWhen::written) ==
             js::CommitOutcome::failed;
}

void count_dropped_copies(const Broker& broker, const Account& account, std::string_view stream,
                          js::DroppedCopies::Cause cause, uint64_t count, std::string_view error) {
  if (broker.jetstream != nullptr)
    broker.jetstream->settings().dropped_copies->add(account.name, stream, cause, count, error);
}

void log_dropped_copies(const Broker& broker, bool is_final) {
  if (broker.jetstream != nullptr) broker.jetstream->settings().dropped_copies->log(is_final);
}

uint64_t total_of_dropped_copies(const Broker& broker) {
  return broker.jetstream == nullptr ? 0 : broker.jetstream->settings().dropped_copies->total();
}

void look_at_queued_ids(const Broker& broker, const Account& account,
                        std::function<void(const HasQueuedId&)> look,
                        std::function<void(const std::string& fault)> then) {
  js::Manager* const manager = manager_of(broker, account);
  Reactor* const first = broker.reactors[0];
  if (manager == nullptr) return void(first->mailbox().post([then] { then({}); }));
  manager->run_on_worker([manager, first, look = std::move(look), then = std::move(then)] {
    std::vector<js::SetupRef> streams = manager->catalogue().all();
    std::erase_if(streams, [](const js::SetupRef& stream) {
      return stream->name() != kQueueStream && !stream->config.metadata.contains(js::kOutboxKey) &&
             !js::acks_for_mqtt(stream->config);
    });
    std::string fault;
    look([&streams, &fault](std::string_view headers, std::string_view id, int64_t since_unix_ns) {
      const auto has_key = [&](std::string_view key) {
        return std::ranges::any_of(streams, [&](const js::SetupRef& stream) {
          const auto seq = stream->store->find_id(stream->id, key, since_unix_ns);
          if (!seq && !seq.error().is_absent()) fault = seq.error().text;
          return seq && seq.value() != 0;
        });
      };
      // Earlier versions have stored ids without their senders.
      std::string own;
      return has_key(js::id_key(headers, id, own)) || (!own.empty() && has_key(id));
    });
    first->mailbox().post([then, fault] { then(fault); });
  });
}

std::string fault_of_queues(const Broker& broker, const Account& account) {
  const js::Manager* const manager = manager_of(broker, account);
  const js::SetupRef stream = manager ? manager->catalogue().find(kQueueStream) : nullptr;
  return stream ? stream->consumers->fault() : std::string();
}

bool has_stored_sessions(const Broker& broker, const Account& account) {
  js::Manager* const manager = manager_of(broker, account);
  const js::SetupRef stream = manager ? manager->catalogue().find(kSessionStream) : nullptr;
  return stream != nullptr && js::has_session_records(*stream);
}

bool read_on_worker(const Broker& broker, const Account& account, std::function<void()> work,
                    std::function<void()> then) {
  js::Manager* const manager = manager_of(broker, account);
  if (manager == nullptr) return false;
  manager->reader().read(0, [work = std::move(work), then = std::move(then)] {
    work();
    return then;
  });
  return true;
}

void find_queued_time(const Broker& broker, const Account& account, uint64_t seq,
                      const std::function<void(const std::optional<int64_t>&)>& then) {
  const js::SetupRef stream = setup_of(broker, account, kQueueStream);
  const auto ts_ns = std::make_shared<std::optional<int64_t>>();
  const auto read = [stream, seq, ts_ns] {
    const auto found = stream->store->read(stream->id, seq);
    if (!found.has_failed()) *ts_ns = found.is_found() ? found.value().ts_ns : 0;
  };
  if (stream == nullptr || !read_on_worker(broker, account, read, [ts_ns, then] { then(*ts_ns); }))
    broker.reactors[0]->mailbox().post([then] { then({}); });
}

int64_t expiry_of_republished(std::string_view headers) {
  return js::expiry_of_republished(headers);
}

std::shared_ptr<js::PublishResults> publish_results_of(const Broker& broker,
                                                       const Account& account) {
  if (broker.jetstream == nullptr) return std::make_shared<js::PublishResults>();
  return broker.jetstream->publish_results(account.name);
}

bool StreamSubjects::take(const Broker& broker, const Account& account,
                          const proto::Message& message, int64_t now_ns) {
  // A consumer delivers under the subject of the stored message, and no stream gets that again.
  if (message.subject.front() == '$' || message.reply.starts_with(js::kAckPrefix)) return false;
  find(broker, account, message.subject, now_ns);
  return is_stored_;
}

std::string_view StreamSubjects::acking_stream(const Broker& broker, const Account& account,
                                               std::string_view subject, int64_t now_ns) {
  find(broker, account, subject, now_ns);
  return acking_stream_;
}

void StreamSubjects::find(const Broker& broker, const Account& account, std::string_view subject,
                          int64_t now_ns) {
  if (std::exchange(found_ns_, now_ns) == now_ns && subject == subject_) return;
  subject_ = subject;
  const StreamOfSubject stream = find_stream_of(broker, account, subject);
  is_stored_ = stream.setup != nullptr;
  acking_stream_ = stream.is_awaited ? std::string_view(stream.setup->name()) : std::string_view();
}
#else
namespace {
bool look_here(Reactor&, const Account&, const std::vector<std::string>&,
               const std::optional<PatternChange>&, QueueStats&) {
  return false;
}
}  // namespace

bool has_reached_limit(const JsApiClient&, const Result<void>&) { return false; }
bool has_most_queues(const Broker&, const Account&) { return false; }
std::vector<std::string> queue_names(const Broker&, const Account&) { return {}; }
bool may_have_queue(const Broker&, const Account&, std::string_view) { return false; }
std::vector<std::string> stored_patterns(const Broker&, const Account&, std::string_view) {
  return {};
}
bool is_acking_stream(const JsApiClient&, std::string_view) { return false; }
bool exceeds_max_bytes(const JsApiClient&, std::string_view, std::string_view, std::string_view,
                       std::string_view) {
  return false;
}
std::string scope_of_received(const Broker&, const Account&) { return {}; }
ReceivedUsage usage_of_received(const JsApiClient&) { return {}; }
bool was_rolled_back(const Broker&, const js::AcceptedMessage&) { return false; }
void count_dropped_copies(const Broker&, const Account&, std::string_view, js::DroppedCopies::Cause,
                          uint64_t, std::string_view) {}
void log_dropped_copies(const Broker&, bool) {}
uint64_t total_of_dropped_copies(const Broker&) { return 0; }
void look_at_queued_ids(const Broker&, const Account&, std::function<void(const HasQueuedId&)>,
                        std::function<void(const std::string&)>) {}
std::string fault_of_queues(const Broker&, const Account&) { return {}; }
bool has_stored_sessions(const Broker&, const Account&) { return false; }
bool read_on_worker(const Broker&, const Account&, std::function<void()>, std::function<void()>) {
  return false;
}
void find_queued_time(const Broker&, const Account&, uint64_t,
                      const std::function<void(const std::optional<int64_t>&)>&) {}
int64_t expiry_of_republished(std::string_view) { return 0; }
std::shared_ptr<js::PublishResults> publish_results_of(const Broker&, const Account&) {
  return std::make_shared<js::PublishResults>();
}
bool StreamSubjects::take(const Broker&, const Account&, const proto::Message&, int64_t) {
  return false;
}
std::string_view StreamSubjects::acking_stream(const Broker&, const Account&, std::string_view,
                                               int64_t) {
  return {};
}
#endif

namespace {

struct Looking {
  Reactor& asker;
  const Account& account;
  std::vector<std::string> names;
  std::function<void(const QueueStats&)> then;
  std::optional<PatternChange> change = {};  // if set, it is applied instead of a query
  QueueStats look = {};
};

// The reactors are asked in turn, until one has the stream.
void look_from(const std::shared_ptr<Looking>& looking, size_t index) {
  const std::vector<Reactor*>& reactors = looking->asker.broker().reactors;
  if (index == reactors.size()) {
    looking->asker.mailbox().post([looking] { std::exchange(looking->then, {})(looking->look); });
    return;
  }
  reactors[index]->mailbox().post([looking, index, here = reactors[index], end = reactors.size()] {
    const bool found =
        look_here(*here, looking->account, looking->names, looking->change, looking->look);
    here->mailbox().publish();
    // On the asker's own reactor, a posted answer would cost another turn.
    if (found && here == &looking->asker) return std::exchange(looking->then, {})(looking->look);
    look_from(looking, found ? end : index + 1);
  });
}

}  // namespace

void look_at_consumers(Reactor& reactor, const Account& account, std::vector<std::string> names,
                       std::function<void(const QueueStats&)> then) {
  reactor.mailbox().publish();
  look_from(std::make_shared<Looking>(Looking{reactor, account, std::move(names), std::move(then)}),
            0);
}

void narrow_consumer(Reactor& reactor, const Account& account, const std::string& name,
                     PatternChange change, std::function<void()> then) {
  for (std::string& pattern : change.added) pattern.insert(0, kQueueSubjects);
  if (change.removed)
    for (std::string& pattern : *change.removed) pattern.insert(0, kQueueSubjects);
  reactor.mailbox().publish();
  look_from(
      std::make_shared<Looking>(Looking{reactor,
                                        account,
                                        {name},
                                        [done = std::move(then)](const QueueStats&) { done(); },
                                        std::move(change)}),
      0);
}

}  // namespace pipit::mqtt

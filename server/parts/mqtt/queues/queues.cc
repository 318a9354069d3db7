#include "server/parts/mqtt/queues/queues.h"

#include <utility>

#include "protocol/jetstream/ack_subject.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/jetstream/pull_status.h"
#include "protocol/json_writer.h"
#include "protocol/mqtt/queue_name.h"
#include "protocol/short_hash.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"
#include "server/parts/mqtt/sessions/filters.h"

namespace pipit::mqtt {
namespace {

// JetStream needs only the two sequences to find the delivery.
std::string ack_subject(std::string_view queue, uint64_t stream_seq, uint64_t consumer_seq) {
  std::string subject;
  js::write_ack_subject(subject, kQueueStream, queue, {1, stream_seq, consumer_seq});
  return subject;
}

void narrow_queue(JsApiClient& api, const std::string& name, PatternChange change,
                  std::function<void()> then) {
  narrow_consumer(api.reactor(), api.account(), name, std::move(change),
                  [home = &api.reactor(), self = api.origin(), then = std::move(then)] {
                    if (home->find(self) != nullptr) then();
                  });
}

}  // namespace

std::string Queues::new_name(std::string_view client_id) {
  return proto::short_hash(client_id).append(kNameMark).append(make_unique_id(), 0, kUniqueLetters);
}

bool Queues::is_new_name(std::string_view consumer) {
  return is_queue_name(consumer) && consumer.substr(kHashLetters).starts_with(kNameMark);
}

void Queues::look(JsApiClient& api, std::vector<std::string> names,
                  const std::function<void(const QueueStats&)>& then) {
  if (!is_kept())
    return api.later([this, names = std::move(names), then] { then(memory_.look(names)); });
  look_at_consumers(api.reactor(), api.account(), std::move(names),
                    [home = &api.reactor(), self = api.origin(), then](const QueueStats& look) {
                      if (home->find(self) != nullptr) then(look);
                    });
}

void Queues::set(JsApiClient& api, const std::string& name, const QueueState* old,
                 uint64_t start_seq, std::vector<std::string> patterns, bool narrows, Done done) {
  // A device asks for no more than it may have unacknowledged, so its consumer needs no limit.
  constexpr int64_t kNoLimit = -1;
  const MqttOptions& options = api.reactor().settings().options.mqtt;
  if (!is_kept()) {
    set_in_memory(name, patterns);
    return api.later([done = std::move(done)] { done({}); });
  }
  const std::vector<std::string> all{">"};
  const std::vector<std::string> stored = narrows ? all : widest_patterns(patterns);
  const bool was_wide =
      old != nullptr && (old->is_narrowed || (old->patterns == all && stored != all));
  // An update ends the narrowing, and one that could not be written is in effect all the same. So the consumer is also
  // narrowed after an error: else it would keep the messages of all sessions.
  if (narrows || was_wide)
    done = [&api, name, wanted = std::move(patterns),
            then = std::move(done)](const Result<void>& result) {
      narrow_queue(api, name, {std::nullopt, wanted}, [then, result] { then(result); });
    };
  if (old != nullptr && old->patterns == stored && old->ack_wait_ns == options.ack_wait_ns &&
      old->max_ack_pending == kNoLimit)
    return api.later([done = std::move(done)] { done({}); });
  if (old != nullptr) start_seq = old->start_seq;
  std::string config;
  proto::JsonWriter json(config);
  json.begin_object()
      .field("durable_name", name)
      .field("name", name)
      .field("ack_policy", "explicit");
  json.field("deliver_policy", start_seq == 0 ? "new" : "by_start_sequence");
  if (start_seq != 0) json.field("opt_start_seq", start_seq);
  json.field("ack_wait", options.ack_wait_ns).field("max_ack_pending", kNoLimit);
  json.field("mem_storage", old != nullptr ? old->in_memory : options.consumer_memory_storage);
  json.key("filter_subjects").begin_array();
  for (const std::string& pattern : stored) json.value(std::string(kQueueSubjects) + pattern);
  json.end_array().end_object();
  api.call(js::api::create_consumer({.stream = kQueueStream, .name = name, .config = config}),
           std::move(done));
}

bool Queues::change(JsApiClient& api, const QueueState& queue, std::vector<std::string> removed,
                    std::vector<std::string> added, Done done) {
  const bool differs = removed != added;
  if (differs && !(is_kept() ? queue.is_narrowed : patterns_.change(queue.name, removed, added)))
    return false;
  const auto then = [done = std::move(done)] { done({}); };
  if (differs && is_kept())
    narrow_queue(api, queue.name, {std::move(removed), std::move(added)}, then);
  else
    api.later(then);
  return true;
}

void Queues::drop(JsApiClient& api, const std::string& name, Done done) {
  if (is_kept()) return api.call(js::api::delete_consumer(kQueueStream, name), std::move(done));
  drop_from_memory(name);
  if (done) api.later([done = std::move(done)] { done({}); });
}

void Queues::set_in_memory(const std::string& name, const std::vector<std::string>& patterns) {
  memory_.create(name);
  patterns_.set(name, patterns);
}

void Queues::drop_from_memory(const std::string& name) {
  patterns_.set(name, {});
  memory_.drop(name);
}

void Queues::rewind(JsApiClient& api, const QueueState& queue) const {
  if (!is_kept()) return;
  for (const QueueState::Sent& sent : queue.unacknowledged) {
    const std::string subject = ack_subject(queue.name, sent.stream_seq, sent.consumer_seq);
    // The message may wait for a redelivery already. A delay takes it out of that line, so that it joins the end.
    api.publish(subject, {}, "-NAK 1h");
    api.publish(subject, {}, "-NAK");
  }
}

void Queues::ask(JsApiClient& api, const std::string& name, const js::PullRequest& request,
                 std::string_view inbox) {
  const js::api::Request pull = js::api::pull(kQueueStream, name, request);
  api.publish(pull.subject(), {}, pull.body, inbox);
}

// No message fits into one byte, so this request takes none.
void Queues::ask_if_drained(JsApiClient& api, const std::string& name,
                            std::function<void(bool is_drained)> then) {
  const js::api::Request request =
      js::api::pull(kQueueStream, name, {.batch = 1, .max_bytes = 1, .no_wait = true});
  api.ask(request.subject(), {}, request.body, api.patience_ns(),
          [then = std::move(then)](const JsApiClient::Answer* answer) {
            using Kind = js::PullStatus::Kind;
            const Kind kind = js::parse_pull_status(answer == nullptr ? "" : answer->headers).kind;
            then(kind != Kind::too_large && kind != Kind::requests_pending);
          });
}

size_t Queues::size_of(const proto::Message& sent) {
  return sent.subject.size() + sent.reply.size() + sent.headers().size() + sent.body().size();
}

void Queues::acknowledge(JsApiClient& api, const std::string& name, uint64_t seq, Done done) {
  if (is_kept() && !name.empty()) {
    if (!done) return api.publish(ack_subject(name, seq, 0), {}, {});
    return api.write(
        ack_subject(name, seq, 0), {}, {},
        [done = std::move(done)](const Result<void>& result, uint64_t) { done(result); });
  }
  memory_.acknowledge(name, seq);
  if (done) api.later([done = std::move(done)] { done({}); });
}

}  // namespace pipit::mqtt

// The calls of pipit/pipit_jetstream.h.
#include <algorithm>
#include <chrono>
#include <cstring>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

namespace {

static_assert(static_cast<int>(Errc::refused) == PIPIT_REFUSED);
static_assert(static_cast<int>(Retention::workqueue) == PIPIT_RETAIN_WORKQUEUE);
static_assert(static_cast<int>(StorageType::memory) == PIPIT_STORAGE_MEMORY);
static_assert(static_cast<int>(DeliverFrom::last_per_subject) == PIPIT_DELIVER_LAST_PER_SUBJECT);
static_assert(static_cast<int>(AckPolicy::all_before) == PIPIT_ACK_ALL_BEFORE);

bool any_broken(const pipit_str* texts, size_t count) {
  if (texts == nullptr) return count > 0;
  return std::any_of(texts, texts + count, [](pipit_str text) { return broken(text); });
}
std::vector<std::string> strings(const pipit_str* texts, size_t count) {
  std::vector<std::string> all;
  all.reserve(count);
  for (size_t i = 0; i < count; ++i) all.emplace_back(view(texts[i]));
  return all;
}

// Reads the structure into `config`. Returns null, or an error text.
const char* read_config(const pipit_stream_config& from, StreamConfig& config) {
  if (broken(from.name) || broken(from.description) || broken(from.more) ||
      any_broken(from.subjects, from.subject_count))
    return kBroken;
  if (from.retention < 0 || from.retention > PIPIT_RETAIN_WORKQUEUE)
    return "invalid value for `retention`";
  if (from.storage < 0 || from.storage > PIPIT_STORAGE_MEMORY) return "invalid value for `storage`";
  config.name = view(from.name);
  config.subjects = strings(from.subjects, from.subject_count);
  config.description = view(from.description);
  config.retention = static_cast<Retention>(from.retention);
  config.storage = static_cast<StorageType>(from.storage);
  config.max_msgs = limit(from.max_msgs);
  config.max_bytes = limit(from.max_bytes);
  config.max_msgs_per_subject = limit(from.max_msgs_per_subject);
  config.max_msg_size =
      static_cast<int32_t>(std::min<int64_t>(limit(from.max_msg_size), INT32_MAX));
  config.max_consumers = limit(from.max_consumers);
  config.max_age = std::chrono::nanoseconds(from.max_age_ns);
  config.duplicate_window = std::chrono::nanoseconds(from.duplicate_window_ns);
  config.discard_new = from.discard_new != 0;
  config.compress = from.compress != 0;
  config.allow_direct = from.allow_direct != 0;
  config.allow_msg_ttl = from.allow_msg_ttl != 0;
  // If two JSON members have the same name, the last one wins.
  if (from.more.len > 0 && !config.more.empty()) config.more += ',';
  config.more += view(from.more);
  return nullptr;
}

const char* read_config(pipit_str stream, const pipit_consumer_config& from,
                        ConsumerConfig& config) {
  if (broken(stream) || broken(from.name) || broken(from.more) ||
      any_broken(from.filter_subjects, from.filter_count))
    return kBroken;
  if (from.deliver < 0 || from.deliver > PIPIT_DELIVER_LAST_PER_SUBJECT)
    return "invalid value for `deliver`";
  if (from.ack_policy < 0 || from.ack_policy > PIPIT_ACK_ALL_BEFORE)
    return "invalid value for `ack_policy`";
  config.name = view(from.name);
  config.filter_subjects = strings(from.filter_subjects, from.filter_count);
  config.deliver = static_cast<DeliverFrom>(from.deliver);
  config.ack = static_cast<AckPolicy>(from.ack_policy);
  config.start_seq = from.start_seq;
  config.start_time = StoredTime(std::chrono::nanoseconds(from.start_time_ns));
  config.ack_wait = std::chrono::nanoseconds(from.ack_wait_ns);
  config.max_deliver = limit(from.max_deliver);
  config.max_ack_pending = from.max_ack_pending;
  config.inactive_threshold = std::chrono::nanoseconds(from.inactive_threshold_ns);
  config.headers_only = from.headers_only != 0;
  config.more = view(from.more);
  return nullptr;
}

pipit_stream_info info_of(const StreamInfo& info) {
  return {{nullptr, 0},   info.created.time_since_epoch().count(),
          info.messages,  info.bytes,
          info.first_seq, info.last_seq,
          info.subjects,  info.consumers};
}
int give(pipit_error* err, const char* call, const Result<StreamInfo>& info,
         pipit_stream_info* out) {
  if (!info.ok()) return fail(err, call, info.error());
  if (out != nullptr) *out = info_of(info.value());
  return 0;
}

pipit_consumer_info info_of(const ConsumerInfo& info) {
  pipit_consumer_info told{{},           info.delivered_seq, info.acked_seq,
                           info.pending, info.ack_pending,   info.redelivered};
  info.name.copy(told.name, sizeof told.name - 1);
  return told;
}
int give(pipit_error* err, const char* call, const Result<ConsumerInfo>& info,
         pipit_consumer_info* out) {
  if (!info.ok()) return fail(err, call, info.error());
  if (out != nullptr) *out = info_of(info.value());
  return 0;
}

constexpr auto kInfoWithName = [](const auto& info) {
  auto told = info_of(info);
  if constexpr (std::is_same_v<decltype(told), pipit_stream_info>)
    told.name = str(info.config.name);
  return told;
};

// Makes a callback that passes a single result as a list with one item.
template <class T, class Item>
std::function<void(Result<T>)> reporting_one(void (*on_done)(void*, int, const Item*, size_t),
                                             const Context& context) {
  return [on_done, context](const Result<T>& info) {
    if (!info.ok()) return on_done(context.get(), code_of(info), nullptr, 0);
    const Item told = kInfoWithName(info.value());
    on_done(context.get(), 0, &told, 1);
  };
}

// Reads the arguments that both forms of publishing have. Returns null, or an error text.
const char* read_publish(const Pinned<pipit_client>& client, const pipit_msg* msg,
                         const pipit_publish_options* from, PublishOptions& options) {
  if (client == nullptr) return client.fault();
  if (msg == nullptr) return "the message is null";
  if (broken(*msg)) return kBroken;
  if (msg->reply.len > 0) return "`reply` must be empty, because the client chooses the inbox";
  auto headers = Headers::parse(view(msg->headers));
  if (!headers.ok()) return "invalid header block";
  options.headers = std::move(headers).value();
  if (from == nullptr) return nullptr;
  if (broken(from->id)) return kBroken;
  options.id = view(from->id);
  if (from->has_last_seq != 0) options.expect_last_seq = from->last_seq;
  if (from->has_last_subject_seq != 0) options.expect_last_subject_seq = from->last_subject_seq;
  options.ttl = std::chrono::seconds(from->ttl_s);
  return nullptr;
}

pipit_pub_ack ack_of(const PubAck& ack) { return {ack.seq, ack.duplicate ? 1 : 0}; }

int consume(const char* call, pipit_client* handle, pipit_str stream, pipit_str name,
            const pipit_consume_options& options, pipit_on_msg on_msg, pipit_on_end on_end,
            const Context& context, pipit_sub** out, pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr) return invalid(err, call, kNullOut);
  *out = nullptr;
  if (client == nullptr) return invalid(err, call, client.fault());
  if (on_msg == nullptr) return invalid(err, call, kNullCallback);
  if (broken(stream) || broken(name)) return invalid(err, call, kBroken);
  auto sub = streams_of(client).consume(view(stream), view(name),
                                        {options.max_messages, end_callback(on_end, context, call)},
                                        message_callback(on_msg, context));
  if (!sub.ok()) return fail(err, call, sub.error());
  *out = make_handle(pipit_sub{std::move(sub).value()});
  return 0;
}

MessageView view_of(const pipit_msg& msg) {
  MessageView message;
  message.subject = view(msg.subject);
  message.reply = view(msg.reply);
  return message;
}
MessageView view_of(const StoredMessage& stored) {
  MessageView message;
  message.subject = stored.subject;
  message.headers = stored.headers;
  message.payload = stored.payload;
  return message;
}

}  // namespace

int pipit_stream_create(pipit_client* handle, const pipit_stream_config* config, int64_t timeout_ms,
                        pipit_stream_info* out, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr || config == nullptr) return invalid(err, __func__, client.fault());
  StreamConfig wanted;
  if (const char* fault = read_config(*config, wanted)) return invalid(err, __func__, fault);
  return give(err, __func__, streams_of(client, timeout_ms).create_stream(wanted), out);
}

int pipit_stream_create_then(pipit_client* handle, const pipit_stream_config* config,
                             int64_t timeout_ms, pipit_on_code on_created, void* ctx,
                             pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (client == nullptr || config == nullptr) return invalid(err, __func__, client.fault());
  if (on_created == nullptr) return invalid(err, __func__, kNullCallback);
  StreamConfig wanted;
  if (const char* fault = read_config(*config, wanted)) return invalid(err, __func__, fault);
  return answer(err, __func__,
                streams_of(client, timeout_ms)
                    .create_stream(wanted, [on_created, context](const Result<StreamInfo>& info) {
                      on_created(context.get(), code_of(info));
                    }));
}

int pipit_stream_update(pipit_client* handle, const pipit_stream_config* config, int64_t timeout_ms,
                        pipit_stream_info* out, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr || config == nullptr) return invalid(err, __func__, client.fault());
  if (broken(config->name)) return invalid(err, __func__, kBroken);
  JetStream streams = streams_of(client, timeout_ms);
  auto now = streams.stream(view(config->name));
  if (!now.ok()) return fail(err, __func__, now.error());
  StreamConfig& wanted = now.value().config;
  if (const char* fault = read_config(*config, wanted)) return invalid(err, __func__, fault);
  return give(err, __func__, streams.update_stream(wanted), out);
}

int pipit_stream_get(pipit_client* handle, pipit_str name, int64_t timeout_ms,
                     pipit_stream_info* out, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(name)) return invalid(err, __func__, kBroken);
  return give(err, __func__, streams_of(client, timeout_ms).stream(view(name)), out);
}

int pipit_stream_list(pipit_client* handle, pipit_str subject, int64_t timeout_ms,
                      pipit_on_stream on_stream, void* ctx, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (on_stream == nullptr) return invalid(err, __func__, kNullCallback);
  if (broken(subject)) return invalid(err, __func__, kBroken);
  const auto streams = streams_of(client, timeout_ms).streams(view(subject));
  if (!streams.ok()) return fail(err, __func__, streams.error());
  for (const StreamInfo& stream : streams.value()) {
    const pipit_stream_info info = kInfoWithName(stream);
    on_stream(ctx, &info);
  }
  return 0;
}

int pipit_stream_delete(pipit_client* handle, pipit_str name, int64_t timeout_ms,
                        pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(name)) return invalid(err, __func__, kBroken);
  return answer(err, __func__, streams_of(client, timeout_ms).delete_stream(view(name)));
}

int pipit_stream_purge(pipit_client* handle, pipit_str name, pipit_str subject, uint64_t keep,
                       int64_t timeout_ms, uint64_t* purged, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(name) || broken(subject)) return invalid(err, __func__, kBroken);
  const auto done =
      streams_of(client, timeout_ms).purge(view(name), {std::string(view(subject)), 0, keep});
  if (!done.ok()) return fail(err, __func__, done.error());
  if (purged != nullptr) *purged = done.value();
  return 0;
}

int pipit_stream_publish(pipit_client* handle, const pipit_msg* msg,
                         const pipit_publish_options* options, int64_t timeout_ms,
                         pipit_pub_ack* out, pipit_error* err) {
  const Pinned client(handle);
  PublishOptions wanted;
  if (const char* fault = read_publish(client, msg, options, wanted))
    return invalid(err, __func__, fault);
  const auto ack =
      streams_of(client, timeout_ms).publish(view(msg->subject), view(msg->payload), wanted);
  if (!ack.ok()) return fail(err, __func__, ack.error());
  if (out != nullptr) *out = ack_of(ack.value());
  return 0;
}

int pipit_stream_publish_then(pipit_client* handle, const pipit_msg* msg,
                              const pipit_publish_options* options, int64_t timeout_ms,
                              pipit_on_ack on_ack, void* ctx, pipit_release release,
                              pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  PublishOptions wanted;
  if (const char* fault = read_publish(client, msg, options, wanted))
    return invalid(err, __func__, fault);
  if (on_ack == nullptr) return invalid(err, __func__, kNullCallback);
  return answer(err, __func__,
                streams_of(client, timeout_ms)
                    .publish(view(msg->subject), view(msg->payload), wanted,
                             [on_ack, context](const Result<PubAck>& ack) {
                               if (!ack.ok()) return on_ack(context.get(), code_of(ack), nullptr);
                               const pipit_pub_ack told = ack_of(ack.value());
                               on_ack(context.get(), 0, &told);
                             }));
}

int pipit_stream_message(pipit_client* handle, pipit_str name, uint64_t seq, pipit_str subject,
                         int64_t timeout_ms, pipit_kept** out, uint64_t* seq_out,
                         int64_t* stored_ns, pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(name) || broken(subject)) return invalid(err, __func__, kBroken);
  JetStream streams = streams_of(client, timeout_ms);
  const auto got =
      seq > 0 ? streams.message(view(name), seq) : streams.last_message(view(name), view(subject));
  if (!got.ok()) return fail(err, __func__, got.error());
  const StoredMessage& stored = got.value();
  if (seq_out != nullptr) *seq_out = stored.seq;
  if (stored_ns != nullptr) *stored_ns = stored.time.time_since_epoch().count();
  *out = keep(view_of(stored).retain());
  return 0;
}

int pipit_consumer_create(pipit_client* handle, pipit_str stream,
                          const pipit_consumer_config* config, int64_t timeout_ms,
                          pipit_consumer_info* out, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr || config == nullptr) return invalid(err, __func__, client.fault());
  ConsumerConfig wanted;
  if (const char* fault = read_config(stream, *config, wanted))
    return invalid(err, __func__, fault);
  return give(err, __func__, streams_of(client, timeout_ms).create_consumer(view(stream), wanted),
              out);
}

int pipit_consumer_create_then(pipit_client* handle, pipit_str stream,
                               const pipit_consumer_config* config, int64_t timeout_ms,
                               pipit_on_code on_created, void* ctx, pipit_release release,
                               pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (client == nullptr || config == nullptr) return invalid(err, __func__, client.fault());
  if (on_created == nullptr) return invalid(err, __func__, kNullCallback);
  ConsumerConfig wanted;
  if (const char* fault = read_config(stream, *config, wanted))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                streams_of(client, timeout_ms)
                    .create_consumer(view(stream), wanted,
                                     [on_created, context](const Result<ConsumerInfo>& info) {
                                       on_created(context.get(), code_of(info));
                                     }));
}

int pipit_consumer_get(pipit_client* handle, pipit_str stream, pipit_str name, int64_t timeout_ms,
                       pipit_consumer_info* out, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(stream) || broken(name)) return invalid(err, __func__, kBroken);
  return give(err, __func__, streams_of(client, timeout_ms).consumer(view(stream), view(name)),
              out);
}

int pipit_consumer_list(pipit_client* handle, pipit_str stream, int64_t timeout_ms,
                        pipit_on_consumer on_consumer, void* ctx, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (on_consumer == nullptr) return invalid(err, __func__, kNullCallback);
  if (broken(stream)) return invalid(err, __func__, kBroken);
  const auto consumers = streams_of(client, timeout_ms).consumers(view(stream));
  if (!consumers.ok()) return fail(err, __func__, consumers.error());
  for (const ConsumerInfo& consumer : consumers.value()) {
    const pipit_consumer_info info = info_of(consumer);
    on_consumer(ctx, &info);
  }
  return 0;
}

int pipit_consumer_delete(pipit_client* handle, pipit_str stream, pipit_str name,
                          int64_t timeout_ms, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(stream) || broken(name)) return invalid(err, __func__, kBroken);
  return answer(err, __func__,
                streams_of(client, timeout_ms).delete_consumer(view(stream), view(name)));
}

int pipit_consumer_fetch(pipit_client* handle, pipit_str stream, pipit_str name, size_t most,
                         int64_t timeout_ms, pipit_kept** out, size_t* count, pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr || count == nullptr) return invalid(err, __func__, kNullOut);
  *count = 0;
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(stream) || broken(name)) return invalid(err, __func__, kBroken);
  auto got = streams_of(client).fetch(view(stream), view(name), most, milliseconds(timeout_ms));
  if (!got.ok()) return fail(err, __func__, got.error());
  for (Message& message : got.value()) out[(*count)++] = keep(std::move(message));
  return 0;
}

int pipit_consumer_consume(pipit_client* client, pipit_str stream, pipit_str name,
                           pipit_on_msg on_msg, pipit_on_end on_end, void* ctx,
                           pipit_release release, pipit_sub** out, pipit_error* err) {
  return consume(__func__, client, stream, name, {}, on_msg, on_end, Context(ctx, release), out,
                 err);
}

int pipit_consumer_consume_with(pipit_client* client, pipit_str stream, pipit_str name,
                                const pipit_consume_options* options, pipit_on_msg on_msg,
                                pipit_on_end on_end, void* ctx, pipit_release release,
                                pipit_sub** out, pipit_error* err) {
  return consume(__func__, client, stream, name,
                 options == nullptr ? pipit_consume_options{} : *options, on_msg, on_end,
                 Context(ctx, release), out, err);
}

int pipit_ack(pipit_client* handle, const pipit_msg* msg, int verdict, int64_t delay_ns,
              pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr || msg == nullptr) return invalid(err, __func__, client.fault());
  if (broken(*msg)) return invalid(err, __func__, kBroken);
  JetStream streams(*client->client);
  const MessageView message = view_of(*msg);
  switch (verdict) {
    case PIPIT_ACK:
      return answer(err, __func__, streams.ack(message));
    case PIPIT_NAK:
      return answer(err, __func__, streams.nak(message, std::chrono::nanoseconds(delay_ns)));
    case PIPIT_IN_PROGRESS:
      return answer(err, __func__, streams.in_progress(message));
    case PIPIT_TERM:
      return answer(err, __func__, streams.term(message));
    default:
      return invalid(err, __func__, "invalid value for `verdict`");
  }
}

int pipit_ack_wait(pipit_client* handle, const pipit_msg* msg, int64_t timeout_ms,
                   pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr || msg == nullptr) return invalid(err, __func__, client.fault());
  if (broken(*msg)) return invalid(err, __func__, kBroken);
  return answer(err, __func__, streams_of(client, timeout_ms).ack_and_wait(view_of(*msg)));
}

int pipit_delivery_of(const pipit_msg* msg, pipit_delivery* out, pipit_error* err) {
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  if (msg == nullptr) return invalid(err, __func__, "the message is null");
  if (broken(*msg)) return invalid(err, __func__, kBroken);
  const auto place = JetStream::delivery(view_of(*msg));
  if (!place.ok()) return fail(err, __func__, place.error());
  const DeliveryInfo& from = place.value();
  *out = {str(from.stream),
          str(from.consumer),
          from.stream_seq,
          from.consumer_seq,
          from.attempt,
          from.pending,
          from.time.time_since_epoch().count()};
  return 0;
}

int pipit_stream_get_then(pipit_client* handle, pipit_str name, int64_t timeout_ms,
                          pipit_on_streams on_done, void* ctx, pipit_release release,
                          pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {name}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                streams_of(client, timeout_ms)
                    .stream(view(name), reporting_one<StreamInfo>(on_done, context)));
}

int pipit_stream_update_then(pipit_client* handle, const pipit_stream_config* config,
                             int64_t timeout_ms, pipit_on_streams on_done, void* ctx,
                             pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {}))
    return invalid(err, __func__, fault);
  if (config == nullptr) return invalid(err, __func__, kNullHandle);
  StreamConfig texts;
  if (const char* fault = read_config(*config, texts)) return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  const JetStream::OnStream report = reporting_one<StreamInfo>(on_done, context);
  const auto update = [streams, given = *config, texts, report](Result<StreamInfo> now) mutable {
    if (!now.ok()) return report(std::move(now));
    // The caller's strings are no longer valid, so this uses the copies.
    std::vector<pipit_str> subjects;
    subjects.reserve(texts.subjects.size());
    for (const std::string& subject : texts.subjects) subjects.push_back(str(subject));
    given.name = str(texts.name);
    given.description = str(texts.description);
    given.more = str(texts.more);
    given.subjects = subjects.data();
    (void)read_config(given, now.value().config);
    if (auto asked = streams.update_stream(now.value().config, report); !asked.ok())
      report(asked.take_error());
  };
  return answer(err, __func__, streams.stream(texts.name, update));
}

int pipit_stream_list_then(pipit_client* handle, pipit_str subject, int64_t timeout_ms,
                           pipit_on_streams on_done, void* ctx, pipit_release release,
                           pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {subject}))
    return invalid(err, __func__, fault);
  return answer(
      err, __func__,
      streams_of(client, timeout_ms)
          .streams(view(subject), reporting_list<StreamInfo>(on_done, context, kInfoWithName)));
}

int pipit_stream_delete_then(pipit_client* handle, pipit_str name, int64_t timeout_ms,
                             pipit_on_code on_done, void* ctx, pipit_release release,
                             pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {name}))
    return invalid(err, __func__, fault);
  return answer(
      err, __func__,
      streams_of(client, timeout_ms).delete_stream(view(name), reporting(on_done, context)));
}

int pipit_stream_purge_then(pipit_client* handle, pipit_str name, pipit_str subject, uint64_t keep,
                            int64_t timeout_ms, pipit_on_count on_done, void* ctx,
                            pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {name, subject}))
    return invalid(err, __func__, fault);
  return answer(
      err, __func__,
      streams_of(client, timeout_ms)
          .purge(view(name), {std::string(view(subject)), 0, keep}, reporting(on_done, context)));
}

int pipit_stream_message_then(pipit_client* handle, pipit_str name, uint64_t seq, pipit_str subject,
                              int64_t timeout_ms, pipit_on_stored on_done, void* ctx,
                              pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {name, subject}))
    return invalid(err, __func__, fault);
  const OnResult<StoredMessage>::Function report = [on_done,
                                                    context](const Result<StoredMessage>& got) {
    if (!got.ok()) return on_done(context.get(), code_of(got), nullptr, 0, 0);
    const MessageView message = view_of(got.value());
    const pipit_msg msg = msg_of(message);
    on_done(context.get(), 0, &msg, got.value().seq, got.value().time.time_since_epoch().count());
  };
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__,
                seq > 0 ? streams.message(view(name), seq, report)
                        : streams.last_message(view(name), view(subject), report));
}

int pipit_consumer_get_then(pipit_client* handle, pipit_str stream, pipit_str name,
                            int64_t timeout_ms, pipit_on_consumers on_done, void* ctx,
                            pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {stream, name}))
    return invalid(err, __func__, fault);
  return answer(
      err, __func__,
      streams_of(client, timeout_ms)
          .consumer(view(stream), view(name), reporting_one<ConsumerInfo>(on_done, context)));
}

int pipit_consumer_list_then(pipit_client* handle, pipit_str stream, int64_t timeout_ms,
                             pipit_on_consumers on_done, void* ctx, pipit_release release,
                             pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {stream}))
    return invalid(err, __func__, fault);
  return answer(
      err, __func__,
      streams_of(client, timeout_ms)
          .consumers(view(stream), reporting_list<ConsumerInfo>(on_done, context, kInfoWithName)));
}

int pipit_consumer_delete_then(pipit_client* handle, pipit_str stream, pipit_str name,
                               int64_t timeout_ms, pipit_on_code on_done, void* ctx,
                               pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {stream, name}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                streams_of(client, timeout_ms)
                    .delete_consumer(view(stream), view(name), reporting(on_done, context)));
}

int pipit_consumer_fetch_then(pipit_client* handle, pipit_str stream, pipit_str name, size_t most,
                              int64_t timeout_ms, pipit_on_msgs on_done, void* ctx,
                              pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {stream, name}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                streams_of(client).fetch(
                    view(stream), view(name), most, milliseconds(timeout_ms),
                    reporting_list<Message>(on_done, context, [](const Message& message) {
                      return msg_of(*message);
                    })));
}

int pipit_ack_wait_then(pipit_client* handle, const pipit_msg* msg, int64_t timeout_ms,
                        pipit_on_code on_done, void* ctx, pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (msg == nullptr) return invalid(err, __func__, kNullHandle);
  if (const char* fault = fault_of(client, on_done != nullptr, {msg->subject, msg->reply}))
    return invalid(err, __func__, fault);
  return answer(
      err, __func__,
      streams_of(client, timeout_ms).ack_and_wait(view_of(*msg), reporting(on_done, context)));
}

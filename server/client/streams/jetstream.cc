// The class of pipit/jetstream.h, but for what consumers deliver (consumption.h).
#include "pipit/jetstream.h"

#include <algorithm>
#include <string>
#include <utility>

#include "protocol/subject.h"
#include "protocol/to_size.h"
#include "server/client/client_link.h"
#include "server/client/jetstream_calls.h"
#include "server/js_client/stream_records.h"

namespace pipit {
namespace {

// Asks for page after page.
template <class T>
Result<std::vector<T>> all_pages(ClientLink& link,
                                 js::api::Request (*list)(std::string_view, uint64_t),
                                 std::string_view of, std::chrono::milliseconds timeout,
                                 Result<Page<T>> (*read)(std::string_view, const char*),
                                 const char* where) {
  std::vector<T> all;
  for (;;) {
    auto page = ask_and_wait<Page<T>>(link, list(of, all.size()), timeout, read, where);
    if (!page.ok()) return page.take_error();
    std::vector<T>& records = page.value().records;
    std::ranges::move(records, std::back_inserter(all));
    if (records.empty() || all.size() >= to_size(page.value().total)) return all;
  }
}

Result<void> start_create_consumer(ClientLink& link, std::string_view stream,
                                   const ConsumerConfig& config, std::string_view action,
                                   std::chrono::milliseconds timeout, JetStream::OnConsumer then,
                                   const char* where) {
  PIPIT_TRY(check_name("stream", stream, where));
  if (!config.name.empty() || action == "update")
    PIPIT_TRY(check_name("consumer", config.name, where));
  // Permissions may require the filter in the subject, which has room for only one.
  std::string_view filter;
  if (config.filter_subjects.size() == 1 && proto::is_valid_subject(config.filter_subjects.front()))
    filter = config.filter_subjects.front();
  return ask<ConsumerInfo>(link,
                           js::api::create_consumer({stream, config.name, filter,
                                                     write_consumer_config(config), action}),
                           timeout, read_consumer_info, std::move(then), where);
}

}  // namespace

JetStream::JetStream(const Client& client, std::chrono::milliseconds timeout)
    : link_(client.link_), timeout_(bounded(timeout)) {}

// -- Messages

Result<PubAck> JetStream::publish(std::string_view subject, std::string_view payload,
                                  const PublishOptions& options) noexcept {
  constexpr const char* kWhere = "JetStream::publish";
  return wait_for<PubAck>(*link_, timeout_, kWhere, [&](OnPubAck then) {
    return publish_to_stream(*link_, subject, payload, nullptr, options, timeout_, std::move(then),
                             kWhere);
  });
}
Result<void> JetStream::publish(std::string_view subject, std::string_view payload,
                                const PublishOptions& options, OnPubAck on_ack) noexcept {
  return publish_to_stream(*link_, subject, payload, nullptr, options, timeout_, std::move(on_ack),
                           "JetStream::publish");
}
Result<PubAck> JetStream::publish(std::string_view subject, Payload&& payload,
                                  const PublishOptions& options) noexcept {
  constexpr const char* kWhere = "JetStream::publish";
  return wait_for<PubAck>(*link_, timeout_, kWhere, [&](OnPubAck then) {
    return publish_to_stream(*link_, subject, payload.view(), &payload, options, timeout_,
                             std::move(then), kWhere);
  });
}
Result<void> JetStream::publish(std::string_view subject, Payload&& payload,
                                const PublishOptions& options, OnPubAck on_ack) noexcept {
  return publish_to_stream(*link_, subject, payload.view(), &payload, options, timeout_,
                           std::move(on_ack), "JetStream::publish");
}

Result<StoredMessage> JetStream::message(std::string_view stream, uint64_t seq) noexcept {
  constexpr const char* kWhere = "JetStream::message";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  if (seq == 0) return Error{Errc::invalid_argument, 0, kWhere, "sequences begin with 1"};
  return wait_for<StoredMessage>(*link_, timeout_, kWhere, [&](auto then) {
    return read_from_stream(*link_, stream, seq, {}, FirstGet::api, timeout_, std::move(then),
                            kWhere);
  });
}

Result<StoredMessage> JetStream::last_message(std::string_view stream,
                                              std::string_view subject) noexcept {
  constexpr const char* kWhere = "JetStream::last_message";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  if (!proto::is_valid_subject(subject))
    return Error{Errc::invalid_argument, 0, kWhere, "not a subject"};
  return wait_for<StoredMessage>(*link_, timeout_, kWhere, [&](auto then) {
    return read_from_stream(*link_, stream, 0, subject, FirstGet::api, timeout_, std::move(then),
                            kWhere);
  });
}

Result<void> JetStream::delete_message(std::string_view stream, uint64_t seq,
                                       OnDone on_deleted) noexcept {
  constexpr const char* kWhere = "JetStream::delete_message";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  return ask<void>(*link_, js::api::delete_message(stream, seq), timeout_, read_success,
                   std::move(on_deleted), kWhere);
}
Result<void> JetStream::delete_message(std::string_view stream, uint64_t seq) noexcept {
  return wait_for<void>(*link_, timeout_, "JetStream::delete_message",
                        [&](OnDone then) { return delete_message(stream, seq, std::move(then)); });
}

// -- Streams

Result<StreamInfo> JetStream::create_stream(const StreamConfig& config) noexcept {
  constexpr const char* kWhere = "JetStream::create_stream";
  PIPIT_TRY(check_name("stream", config.name, kWhere));
  return ask_and_wait<StreamInfo>(*link_,
                                  js::api::create_stream(config.name, write_stream_config(config)),
                                  timeout_, read_stream_info, kWhere);
}
Result<void> JetStream::create_stream(const StreamConfig& config, OnStream on_created) noexcept {
  constexpr const char* kWhere = "JetStream::create_stream";
  PIPIT_TRY(check_name("stream", config.name, kWhere));
  return ask<StreamInfo>(*link_, js::api::create_stream(config.name, write_stream_config(config)),
                         timeout_, read_stream_info, std::move(on_created), kWhere);
}
Result<void> JetStream::update_stream(const StreamConfig& config, OnStream on_updated) noexcept {
  constexpr const char* kWhere = "JetStream::update_stream";
  PIPIT_TRY(check_name("stream", config.name, kWhere));
  return ask<StreamInfo>(*link_, js::api::update_stream(config.name, write_stream_config(config)),
                         timeout_, read_stream_info, std::move(on_updated), kWhere);
}
Result<StreamInfo> JetStream::update_stream(const StreamConfig& config) noexcept {
  return wait_for<StreamInfo>(*link_, timeout_, "JetStream::update_stream", [&](OnStream then) {
    return update_stream(config, std::move(then));
  });
}
Result<void> JetStream::create_or_update_stream(const StreamConfig& config,
                                                OnStream on_done) noexcept {
  constexpr const char* kWhere = "JetStream::create_or_update_stream";
  PIPIT_TRY(check_name("stream", config.name, kWhere));
  return update_or_create(*link_, config, timeout_, std::move(on_done), kWhere);
}
Result<StreamInfo> JetStream::create_or_update_stream(const StreamConfig& config) noexcept {
  return wait_for<StreamInfo>(
      *link_, timeout_, "JetStream::create_or_update_stream",
      [&](OnStream then) { return create_or_update_stream(config, std::move(then)); });
}
Result<void> JetStream::stream(std::string_view name, OnStream on_info) noexcept {
  constexpr const char* kWhere = "JetStream::stream";
  PIPIT_TRY(check_name("stream", name, kWhere));
  return ask<StreamInfo>(*link_, js::api::stream_info(name), timeout_, read_stream_info,
                         std::move(on_info), kWhere);
}
Result<StreamInfo> JetStream::stream(std::string_view name) noexcept {
  return wait_for<StreamInfo>(*link_, timeout_, "JetStream::stream",
                              [&](OnStream then) { return stream(name, std::move(then)); });
}
Result<std::vector<StreamInfo>> JetStream::streams(std::string_view subject) noexcept {
  return all_pages<StreamInfo>(*link_, js::api::list_streams, subject, timeout_, read_streams,
                               "JetStream::streams");
}
Result<void> JetStream::delete_stream(std::string_view name, OnDone on_deleted) noexcept {
  constexpr const char* kWhere = "JetStream::delete_stream";
  PIPIT_TRY(check_name("stream", name, kWhere));
  return ask<void>(*link_, js::api::delete_stream(name), timeout_, read_success,
                   std::move(on_deleted), kWhere);
}
Result<void> JetStream::delete_stream(std::string_view name) noexcept {
  return wait_for<void>(*link_, timeout_, "JetStream::delete_stream",
                        [&](OnDone then) { return delete_stream(name, std::move(then)); });
}
Result<void> JetStream::purge(std::string_view stream, const PurgeOptions& options,
                              OnCount on_purged) noexcept {
  constexpr const char* kWhere = "JetStream::purge";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  return ask<uint64_t>(
      *link_, js::api::purge_stream(stream, options.subject, options.before_seq, options.keep),
      timeout_, read_purged, std::move(on_purged), kWhere);
}
Result<uint64_t> JetStream::purge(std::string_view stream, const PurgeOptions& options) noexcept {
  return wait_for<uint64_t>(*link_, timeout_, "JetStream::purge",
                            [&](OnCount then) { return purge(stream, options, std::move(then)); });
}

// -- Consumers

Result<ConsumerInfo> JetStream::create_consumer(std::string_view stream,
                                                const ConsumerConfig& config) noexcept {
  constexpr const char* kWhere = "JetStream::create_consumer";
  return wait_for<ConsumerInfo>(*link_, timeout_, kWhere, [&](OnConsumer then) {
    return start_create_consumer(*link_, stream, config, "create", timeout_, std::move(then),
                                 kWhere);
  });
}
Result<void> JetStream::create_consumer(std::string_view stream, const ConsumerConfig& config,
                                        OnConsumer on_created) noexcept {
  return start_create_consumer(*link_, stream, config, "create", timeout_, std::move(on_created),
                               "JetStream::create_consumer");
}
Result<ConsumerInfo> JetStream::update_consumer(std::string_view stream,
                                                const ConsumerConfig& config) noexcept {
  constexpr const char* kWhere = "JetStream::update_consumer";
  return wait_for<ConsumerInfo>(*link_, timeout_, kWhere, [&](OnConsumer then) {
    return start_create_consumer(*link_, stream, config, "update", timeout_, std::move(then),
                                 kWhere);
  });
}
Result<ConsumerInfo> JetStream::consumer(std::string_view stream, std::string_view name) noexcept {
  constexpr const char* kWhere = "JetStream::consumer";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  PIPIT_TRY(check_name("consumer", name, kWhere));
  return ask_and_wait<ConsumerInfo>(*link_, js::api::consumer_info(stream, name), timeout_,
                                    read_consumer_info, kWhere);
}
Result<std::vector<ConsumerInfo>> JetStream::consumers(std::string_view stream) noexcept {
  constexpr const char* kWhere = "JetStream::consumers";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  return all_pages<ConsumerInfo>(*link_, js::api::list_consumers, stream, timeout_, read_consumers,
                                 kWhere);
}
Result<void> JetStream::delete_consumer(std::string_view stream, std::string_view name,
                                        OnDone on_deleted) noexcept {
  constexpr const char* kWhere = "JetStream::delete_consumer";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  PIPIT_TRY(check_name("consumer", name, kWhere));
  return ask<void>(*link_, js::api::delete_consumer(stream, name), timeout_, read_success,
                   std::move(on_deleted), kWhere);
}
Result<void> JetStream::delete_consumer(std::string_view stream, std::string_view name) noexcept {
  return wait_for<void>(*link_, timeout_, "JetStream::delete_consumer", [&](OnDone then) {
    return delete_consumer(stream, name, std::move(then));
  });
}

}  // namespace pipit

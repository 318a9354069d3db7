// The JetStream class, except for consumer deliveries (deliveries.cc) and the blocking forms
// (waiting_calls.cc).
#include "pipit/jetstream.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "protocol/subject.h"
#include "protocol/to_size.h"
#include "server/client/client_link.h"
#include "server/client/jetstream_calls.h"
#include "server/client/js_api/stream_records.h"
#include "server/crypto/identity.h"

namespace pipit {
namespace {

// Asks for page after page, and appends their records to `all`. Records whose servers do not answer are left out.
template <class T>
Result<void> all_pages(const JsApi& api, js::api::Request (*list)(std::string_view, uint64_t),
                       std::string_view of, std::chrono::milliseconds timeout,
                       Result<Page<T>> (*read)(std::string_view, const char*),
                       const std::function<void(Result<std::vector<T>>)>& then, const char* where,
                       std::vector<T> all = {}, size_t offset = 0) {
  if (!then) return Error{Errc::invalid_argument, 0, where, "the callback is null"};
  const js::api::Request request = list(of, offset);
  return ask<Page<T>>(
      api, request, timeout, read,
      [api, list, of = std::string(of), timeout, read, then, where, offset,
       all = std::move(all)](Result<Page<T>> page) mutable {
        if (!page.ok()) return then(page.take_error());
        std::vector<T>& records = page.value().records;
        std::ranges::move(records, std::back_inserter(all));
        const size_t next = offset + records.size() + page.value().missing;
        if (next == offset || next >= to_size(page.value().total)) return then(std::move(all));
        api.link().note_progress();
        auto asked = all_pages(api, list, of, timeout, read, then, where, std::move(all), next);
        if (!asked.ok()) then(asked.take_error());
      },
      where);
}

// Whether another form of the request may get an answer. An import may lack this one, which looks like no JetStream.
bool is_unanswered(const Error& error) {
  return is_withheld(error) || (error.code == Errc::not_built && error.api_code == 0);
}

// Permissions may require the name and the filter in the subject, which has room for only one filter.
Result<void> ask_for_consumer(const JsApi& api, std::string_view stream,
                              const ConsumerConfig& config, std::string_view action,
                              std::chrono::milliseconds timeout, JetStream::OnConsumer then,
                              const char* where) {
  return ask<ConsumerInfo>(
      api,
      js::api::create_consumer(
          {stream, config.name, filter_in_subject(config), write_consumer_config(config), action}),
      timeout, read_consumer_info,
      [then = std::move(then), several = config.filter_subjects.size() > 1,
       where](Result<ConsumerInfo> made) {
        if (made.ok() && made->name.empty())
          return then(Error{Errc::io, 0, where, "the response contains no consumer information"});
        if (made.ok() && several && made->config.filter_subjects.empty())
          return then(Error{Errc::refused, 0, where, "the server ignores several filter subjects"});
        then(std::move(made));
      },
      where);
}

// Whether a retry with DeliverFrom::all may succeed: the consumer exists, or its stream is a work queue.
bool refuses_start(const JsApi& api, const Error& error, std::string_view action) {
  const auto is = [&error](js::JsErr code) {
    return error.api_error == static_cast<uint16_t>(code);
  };
  return error.code == Errc::conflict || is(js::JsErr::consumer_wq_not_deliver_all) ||
         (is(js::JsErr::consumer_create) && (action == "update" || api.is_before_2_10()));
}

Result<void> request_consumer(const JsApi& api, std::string_view stream,
                              const ConsumerConfig& config, std::string_view action,
                              std::chrono::milliseconds timeout, JetStream::OnConsumer then,
                              const char* where) {
  if (!config.name.empty()) {
    PIPIT_TRY(check_name("consumer", config.name, where));
    return ask_for_consumer(api, stream, config, action, timeout, std::move(then), where);
  }
  // The official clients choose the name themselves. Some users may only let the server choose it.
  const auto unnamed = [api, stream = std::string(stream), config, action, timeout, then, where] {
    return ask_for_consumer(api, stream, config, action, timeout, then, where);
  };
  ConsumerConfig named = config;
  named.name = make_unique_id();
  named.durable = false;
  auto asked = ask_for_consumer(
      api, stream, named, action, timeout,
      [unnamed, then = std::move(then)](Result<ConsumerInfo> made) {
        if (made.ok() || !is_unanswered(made.error()) || !unnamed().ok()) then(std::move(made));
      },
      where);
  return asked.ok() || !is_unanswered(asked.error()) ? asked : unnamed();
}

Result<void> start_create_consumer(const JsApi& api, std::string_view stream,
                                   const ConsumerConfig& config, std::string_view action,
                                   std::chrono::milliseconds timeout, JetStream::OnConsumer then,
                                   const char* where) {
  PIPIT_TRY(check_name("stream", stream, where));
  PIPIT_TRY(check_filters(api, config.filter_subjects, where));
  if (!then) return Error{Errc::invalid_argument, 0, where, "the callback is null"};
  if (deliver_of(config) == config.deliver)
    return request_consumer(api, stream, config, action, timeout, std::move(then), where);
  ConsumerConfig from_start = config;
  from_start.deliver = deliver_of(config);
  // No update can change where a consumer begins, so one that delivers all messages stays as it is.
  return request_consumer(
      api, stream, from_start, action, timeout,
      [api, stream = std::string(stream), config, action, timeout, then = std::move(then),
       where](Result<ConsumerInfo> made) {
        if (made.ok() || !refuses_start(api, made.error(), action)) return then(std::move(made));
        api.link().note_progress();
        auto asked = request_consumer(api, stream, config, action, timeout, then, where);
        if (!asked.ok()) then(asked.take_error());
      },
      where);
}

StreamChange keeping_unknown(const StreamConfig& config) {
  if (config.is_complete) return nullptr;
  return [config](const StreamConfig& current) { return with_unknown_settings(config, current); };
}

using Names = std::vector<std::string>;

Result<Page<std::string>> read_names_of_streams(std::string_view body, const char* where) {
  auto page = read_streams(body, where);
  if (!page.ok()) return page.take_error();
  Page<std::string> names{{}, page->total, page->missing};
  for (StreamInfo& stream : page->records) names.records.push_back(std::move(stream.config.name));
  return names;
}

}  // namespace

// The request has no subject filter, which would exclude mirrors.
Result<void> list_stream_names(const JsApi& api, std::string_view prefix,
                               std::chrono::milliseconds timeout,
                               std::function<void(Result<Names>)> then) {
  constexpr const char* kWhere = "JetStream::streams";
  if (!then) return Error{Errc::invalid_argument, 0, kWhere, "the callback is null"};
  const std::function<void(Result<Names>)> choose = [prefix = std::string(prefix),
                                                     then = std::move(then)](Result<Names> all) {
    if (!all.ok()) return then(std::move(all));
    Names chosen;
    for (const std::string& name : all.value())
      if (name.starts_with(prefix)) chosen.push_back(name.substr(prefix.size()));
    then(std::move(chosen));
  };
  const auto by_descriptions = [api, timeout, choose] {
    return all_pages<std::string>(api, js::api::list_streams, {}, timeout, read_names_of_streams,
                                  choose, kWhere);
  };
  if (!check_right(api, js::api::stream_names(0), kWhere).ok()) return by_descriptions();
  return all_pages<std::string>(
      api, [](std::string_view, uint64_t offset) { return js::api::stream_names(offset); }, {},
      timeout, read_stream_names,
      [by_descriptions, choose](Result<Names> all) {
        if (all.ok() || !is_unanswered(all.error()) || !by_descriptions().ok())
          choose(std::move(all));
      },
      kWhere);
}

// -- Messages

Result<void> JetStream::publish(std::string_view subject, std::string_view payload,
                                const PublishOptions& options,
                                OnResult<PubAck> on_ack) const noexcept {
  return publish_to_stream(*this, subject, payload, nullptr, options, timeout_, std::move(on_ack),
                           "JetStream::publish");
}
Result<void> JetStream::publish(std::string_view subject, Payload&& payload,
                                const PublishOptions& options,
                                OnResult<PubAck> on_ack) const noexcept {
  return publish_to_stream(*this, subject, payload.view(), &payload, options, timeout_,
                           std::move(on_ack), "JetStream::publish");
}

Result<void> JetStream::message(std::string_view stream, uint64_t seq,
                                OnResult<StoredMessage> on_message) const noexcept {
  constexpr const char* kWhere = "JetStream::message";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  if (seq == 0) return Error{Errc::invalid_argument, 0, kWhere, "the sequence must be at least 1"};
  return read_from_stream(*this, stream, seq, {}, FirstGet::api, timeout_, std::move(on_message),
                          kWhere);
}
Result<void> JetStream::last_message(std::string_view stream, std::string_view subject,
                                     OnResult<StoredMessage> on_message) const noexcept {
  constexpr const char* kWhere = "JetStream::last_message";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  if (!proto::is_valid_subject(subject))
    return Error{Errc::invalid_argument, 0, kWhere, "invalid subject"};
  return read_from_stream(*this, stream, 0, subject, FirstGet::api, timeout_, std::move(on_message),
                          kWhere);
}
Result<void> JetStream::delete_message(std::string_view stream, uint64_t seq,
                                       OnResult<void> on_deleted) const noexcept {
  constexpr const char* kWhere = "JetStream::delete_message";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  return ask<void>(*this, js::api::delete_message(stream, seq), timeout_, read_success,
                   std::move(on_deleted), kWhere);
}

Result<void> JetStream::request(std::string_view api, std::string_view json,
                                OnResult<std::string> on_response) const noexcept {
  constexpr const char* kWhere = "JetStream::request";
  if (api.starts_with('$'))
    return Error{Errc::invalid_argument, 0, kWhere,
                 "pass the subject without the API prefix, such as STREAM.NAMES"};
  if (api.starts_with("DIRECT.GET.") || api.starts_with("CONSUMER.MSG.NEXT."))
    return Error{Errc::invalid_argument, 0, kWhere,
                 naming_subject("this API returns messages instead of JSON", api)};
  const auto read = [](std::string_view body, const char* where) -> Result<std::string> {
    PIPIT_TRY(read_success(body, where));
    return std::string(body);
  };
  return ask<std::string>(*this, {std::string(api), std::string(json)}, timeout_, read,
                          std::move(on_response), kWhere);
}

// -- Dead letters

Result<void> JetStream::replay(std::string_view receiver, std::string_view stream,
                               std::string_view consumer, const ReplayOptions& options,
                               OnResult<Replayed> on_replayed) const noexcept {
  constexpr const char* kWhere = "JetStream::replay";
  PIPIT_TRY(check_name("stream", receiver, kWhere));
  PIPIT_TRY(check_name("stream", stream, kWhere));
  PIPIT_TRY(check_name("consumer", consumer, kWhere));
  js::api::Request request{"PIPIT.REPLAY", write_replay_options(options)};
  for (const std::string_view name : {receiver, stream, consumer})
    request.endpoint.append(".").append(name);
  return ask<Replayed>(*this, request, timeout_, read_replayed, std::move(on_replayed), kWhere);
}

// -- Streams

Result<void> JetStream::create_stream(const StreamConfig& config,
                                      OnResult<StreamInfo> on_created) const noexcept {
  constexpr const char* kWhere = "JetStream::create_stream";
  PIPIT_TRY(check_name("stream", config.name, kWhere));
  return ask<StreamInfo>(*this, js::api::create_stream(config.name, write_stream_config(config)),
                         timeout_, read_stream_info, std::move(on_created), kWhere);
}
Result<void> JetStream::update_stream(const StreamConfig& config,
                                      OnResult<StreamInfo> on_updated) const noexcept {
  constexpr const char* kWhere = "JetStream::update_stream";
  PIPIT_TRY(check_name("stream", config.name, kWhere));
  return change_stream(*this, config, keeping_unknown(config), timeout_, std::move(on_updated),
                       kWhere);
}
Result<void> JetStream::create_or_update_stream(const StreamConfig& config,
                                                OnResult<StreamInfo> on_done) const noexcept {
  constexpr const char* kWhere = "JetStream::create_or_update_stream";
  PIPIT_TRY(check_name("stream", config.name, kWhere));
  return change_or_create(*this, config, keeping_unknown(config), timeout_, std::move(on_done),
                          kWhere);
}
Result<void> JetStream::stream(std::string_view name, OnResult<StreamInfo> on_info) const noexcept {
  constexpr const char* kWhere = "JetStream::stream";
  PIPIT_TRY(check_name("stream", name, kWhere));
  return ask<StreamInfo>(*this, js::api::stream_info(name), timeout_, read_stream_info,
                         std::move(on_info), kWhere);
}
Result<void> JetStream::streams(std::string_view subject,
                                OnResult<std::vector<StreamInfo>> on_list) const noexcept {
  return all_pages<StreamInfo>(*this, js::api::list_streams, subject, timeout_, read_streams,
                               std::move(on_list), "JetStream::streams");
}
Result<void> JetStream::delete_stream(std::string_view name,
                                      OnResult<void> on_deleted) const noexcept {
  constexpr const char* kWhere = "JetStream::delete_stream";
  PIPIT_TRY(check_name("stream", name, kWhere));
  return ask<void>(*this, js::api::delete_stream(name), timeout_, read_success,
                   std::move(on_deleted), kWhere);
}
Result<void> JetStream::purge(std::string_view stream, const PurgeOptions& options,
                              OnResult<uint64_t> on_purged) const noexcept {
  constexpr const char* kWhere = "JetStream::purge";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  return ask<uint64_t>(
      *this, js::api::purge_stream(stream, options.subject, options.before_seq, options.keep),
      timeout_, read_purged, std::move(on_purged), kWhere);
}

// -- Consumers

Result<void> JetStream::create_consumer(std::string_view stream, const ConsumerConfig& config,
                                        OnResult<ConsumerInfo> on_created) const noexcept {
  return start_create_consumer(*this, stream, config, "create", timeout_, std::move(on_created),
                               "JetStream::create_consumer");
}
Result<void> JetStream::update_consumer(std::string_view stream, const ConsumerConfig& config,
                                        OnResult<ConsumerInfo> on_updated) const noexcept {
  constexpr const char* kWhere = "JetStream::update_consumer";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  PIPIT_TRY(check_name("consumer", config.name, kWhere));
  if (!on_updated) return Error{Errc::invalid_argument, 0, kWhere, "the callback is null"};
  const JsApi api(*this);
  const OnConsumer then = std::move(on_updated);
  const auto update = [api, stream = std::string(stream), timeout = timeout_,
                       then](const ConsumerConfig& wanted) {
    return start_create_consumer(api, stream, wanted, "update", timeout, then, kWhere);
  };
  const js::api::Request info = js::api::consumer_info(stream, config.name);
  if (config.is_complete || !check_right(api, info, kWhere).ok()) return update(config);
  return ask<ConsumerInfo>(
      api, info, timeout_, read_consumer_info,
      [api, update, wanted = config, then](Result<ConsumerInfo> current) mutable {
        if (current.ok())
          wanted.more = merge_members(current.value().config.more, wanted.more);
        else if (current.error().api_error == static_cast<uint16_t>(js::JsErr::consumer_not_found))
          return then(to_error(js::api_error(js::JsErr::consumer_does_not_exist), kWhere));
        else if (!is_withheld(current.error()))
          return then(std::move(current));
        api.link().note_progress();
        if (auto asked = update(wanted); !asked.ok()) then(asked.take_error());
      },
      kWhere);
}
Result<void> JetStream::consumer(std::string_view stream, std::string_view name,
                                 OnResult<ConsumerInfo> on_info) const noexcept {
  constexpr const char* kWhere = "JetStream::consumer";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  PIPIT_TRY(check_name("consumer", name, kWhere));
  return ask<ConsumerInfo>(*this, js::api::consumer_info(stream, name), timeout_,
                           read_consumer_info, std::move(on_info), kWhere);
}
Result<void> JetStream::consumers(std::string_view stream,
                                  OnResult<std::vector<ConsumerInfo>> on_list) const noexcept {
  constexpr const char* kWhere = "JetStream::consumers";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  return all_pages<ConsumerInfo>(*this, js::api::list_consumers, stream, timeout_, read_consumers,
                                 std::move(on_list), kWhere);
}
Result<void> JetStream::delete_consumer(std::string_view stream, std::string_view name,
                                        OnResult<void> on_deleted) const noexcept {
  constexpr const char* kWhere = "JetStream::delete_consumer";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  PIPIT_TRY(check_name("consumer", name, kWhere));
  return ask<void>(*this, js::api::delete_consumer(stream, name), timeout_, read_success,
                   std::move(on_deleted), kWhere);
}

}  // namespace pipit

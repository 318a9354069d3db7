// The calls of pipit/pipit_jetstream.h that read messages and take pipit_options.
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "server/c_api/c_api_options.h"

using namespace pipit;
using namespace pipit::c;

namespace {

Result<ReadOptions> read_reader_options(const pipit_options* given, const char* call) {
  OptionReader options(given);
  ReadOptions to;
  options.read("filter_subjects", to.filter_subjects);
  if (std::string policy; options.read("deliver_policy", policy))
    to.deliver = static_cast<DeliverFrom>(options.choose(
        "deliver_policy", policy,
        {"all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"}));
  options.read("start_seq", to.start_seq);
  int64_t start_time_ns = 0;
  options.read("start_time_ns", start_time_ns);
  to.start_time = StoredTime(std::chrono::nanoseconds(start_time_ns));
  options.read("headers_only", to.headers_only);
  to.on_end = options.read_error_callback("on_end", call);
  PIPIT_TRY(options.finish("an ordered reader"));
  return to;
}

int give_subscription(pipit_error* err, const char* call, Result<Subscription> sub,
                      pipit_sub** out) {
  if (!sub.ok()) return fail(err, call, sub.error());
  *out = make_handle(pipit_sub{std::move(sub).value()});
  return 0;
}

}  // namespace

int pipit_consumer_consume_with_options(pipit_client* handle, pipit_str stream, pipit_str name,
                                        const pipit_options* options, pipit_on_msg on_msg,
                                        void* ctx, pipit_release release, pipit_sub** out,
                                        pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (const char* fault = fault_of(client, on_msg != nullptr, {stream, name}))
    return invalid(err, __func__, fault);
  OptionReader reader(options);
  ConsumeOptions wanted;
  reader.read("max_messages", wanted.max_messages);
  reader.read("batch_acks", wanted.batch_acks);
  wanted.on_end = reader.read_error_callback("on_end", __func__);
  if (const int code = answer(err, __func__, reader.finish("a consumer's subscription")))
    return code;
  return give_subscription(err, __func__,
                           streams_of(client).consume(view(stream), view(name), std::move(wanted),
                                                      message_callback(on_msg, context)),
                           out);
}

int pipit_consumer_work(pipit_client* handle, pipit_str stream, pipit_str name,
                        const pipit_options* options, pipit_on_msg on_job, void* ctx,
                        pipit_release release, pipit_sub** out, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (const char* fault = fault_of(client, on_job != nullptr, {stream, name}))
    return invalid(err, __func__, fault);
  OptionReader reader(options);
  WorkOptions wanted;
  reader.read("concurrency", wanted.concurrency);
  reader.read("keep_alive", wanted.keep_alive);
  wanted.on_end = reader.read_error_callback("on_end", __func__);
  if (const int code = answer(err, __func__, reader.finish("a worker"))) return code;
  return give_subscription(err, __func__,
                           streams_of(client).work(view(stream), view(name), std::move(wanted),
                                                   message_callback(on_job, context)),
                           out);
}

int pipit_stream_read_ordered(pipit_client* handle, pipit_str stream, const pipit_options* options,
                              int64_t timeout_ms, pipit_on_msg on_msg, void* ctx,
                              pipit_release release, pipit_sub** out, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (const char* fault = fault_of(client, on_msg != nullptr, {stream}))
    return invalid(err, __func__, fault);
  const auto wanted = read_reader_options(options, __func__);
  if (!wanted.ok()) return fail(err, __func__, wanted.error());
  return give_subscription(
      err, __func__,
      streams_of(client, timeout_ms)
          .read_ordered(view(stream), wanted.value(), message_callback(on_msg, context)),
      out);
}

int pipit_stream_read_ordered_then(pipit_client* handle, pipit_str stream,
                                   const pipit_options* options, int64_t timeout_ms,
                                   pipit_on_msg on_msg, pipit_on_sub on_done, void* ctx,
                                   pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_msg != nullptr && on_done != nullptr, {stream}))
    return invalid(err, __func__, fault);
  const auto wanted = read_reader_options(options, __func__);
  if (!wanted.ok()) return fail(err, __func__, wanted.error());
  return answer(err, __func__,
                streams_of(client, timeout_ms)
                    .read_ordered(view(stream), wanted.value(), message_callback(on_msg, context),
                                  reporting(on_done, context)));
}

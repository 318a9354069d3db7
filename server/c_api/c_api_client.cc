// The client's half of pipit/pipit.h.
#include <chrono>
#include <cstdint>
#include <utility>

#include "protocol/header_lines.h"
#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

namespace {

// Null, or what is wrong with a message to request with.
const char* request_fault(const Pinned<pipit_client>& client, const pipit_msg* msg) {
  if (client == nullptr) return client.fault();
  if (msg == nullptr) return "the message is null";
  if (broken(*msg)) return kBroken;
  return msg->reply.len > 0 ? "`reply` must be empty, because the client chooses the inbox"
                            : nullptr;
}

// False: a text is broken.
bool read_client_options(pipit_str account, const pipit_client_options* from,
                         ClientOptions& options) {
  options.account = view(account);
  if (from == nullptr) return !broken(account);
  options.name = view(from->name);
  options.user = view(from->user);
  options.password = view(from->password);
  options.token = view(from->token);
  options.echo = from->no_echo == 0;
  return !broken(account) && !broken(from->name) && !broken(from->user) &&
         !broken(from->password) && !broken(from->token);
}

// The context of `hook` is released with the last copy of the result, or at once.
ClientOptions options_with(const pipit_error_hook* hook) {
  if (hook == nullptr) return {};
  return {.on_error =
              end_callback(hook->on_error, Context(hook->ctx, hook->release), "pipit_connect")};
}

int connect_then_as(const char* where, pipit_server* handle, pipit_str account,
                    const pipit_client_options* options, const pipit_error_hook* hook,
                    pipit_on_client on_done, const Context& context, pipit_error* err) {
  const Pinned server(handle);
  ClientOptions wanted = options_with(hook);
  if (const char* fault = fault_of(server, on_done != nullptr, {}))
    return invalid(err, where, fault);
  if (!read_client_options(account, options, wanted)) return invalid(err, where, kBroken);
  server->server->connect(wanted, [on_done, context](Result<std::unique_ptr<Client>> client) {
    const auto code = code_of(client);
    on_done(context.get(), code,
            code == 0 ? make_handle(pipit_client{std::move(client).value()}) : nullptr);
  });
  return 0;
}

int connect_as(const char* where, pipit_server* handle, pipit_str account,
               const pipit_client_options* options, const pipit_error_hook* hook,
               pipit_client** out, pipit_error* err) {
  const Pinned server(handle);
  ClientOptions wanted = options_with(hook);
  if (out == nullptr) return invalid(err, where, kNullOut);
  *out = nullptr;
  if (server == nullptr) return invalid(err, where, server.fault());
  if (!read_client_options(account, options, wanted)) return invalid(err, where, kBroken);
  auto client = server->server->connect(wanted);
  if (!client.ok()) return fail(err, where, client.error());
  *out = make_handle(pipit_client{std::move(client).value()});
  return 0;
}

Payload payload_of(const pipit_msg* msg, pipit_release release, void* ctx) {
  const std::string_view bytes = msg == nullptr ? std::string_view() : view(msg->payload);
  return Payload::adopt(bytes.data(), bytes.size(), release, ctx);
}

enum class WhenFull : uint8_t { wait, fail };

// `owned` holds the payload of `msg`; null: the payload is copied.
int publish_msg(const char* where, const Pinned<pipit_client>& client, const pipit_msg* msg,
                Payload* owned, WhenFull when_full, pipit_error* err) {
  if (client == nullptr) return invalid(err, where, client.fault());
  if (msg == nullptr) return invalid(err, where, "the message is null");
  if (broken(*msg)) return invalid(err, where, kBroken);
  auto headers = Headers::parse(view(msg->headers));
  if (!headers.ok()) return fail(err, where, headers.error());
  const std::string_view subject = view(msg->subject), reply = view(msg->reply);
  Client& sender = *client->client;
  const auto send = [&](auto&& bytes) {
    using Bytes = decltype(bytes);
    return when_full == WhenFull::wait
               ? sender.publish(subject, headers.value(), std::forward<Bytes>(bytes), reply)
               : sender.try_publish(subject, headers.value(), std::forward<Bytes>(bytes), reply);
  };
  return answer(err, where, owned != nullptr ? send(std::move(*owned)) : send(view(msg->payload)));
}

}  // namespace

int pipit_connect(pipit_server* server, const pipit_client_options* options, pipit_client** out,
                  pipit_error* err) {
  return connect_as(__func__, server, {}, options, nullptr, out, err);
}

int pipit_connect_in(pipit_server* server, pipit_str account, const pipit_client_options* options,
                     pipit_client** out, pipit_error* err) {
  return connect_as(__func__, server, account, options, nullptr, out, err);
}

int pipit_connect_with_on_error(pipit_server* server, pipit_str account,
                                const pipit_client_options* options, const pipit_error_hook* hook,
                                pipit_client** out, pipit_error* err) {
  return connect_as(__func__, server, account, options, hook, out, err);
}

int pipit_client_in_domain(pipit_client* handle, pipit_str domain, pipit_client** out,
                           pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (const char* fault = fault_of(client, true, {domain})) return invalid(err, __func__, fault);
  ++*client->handles;
  *out = make_handle(pipit_client{client->client, std::string(view(domain)), {}, client->handles});
  return 0;
}

void pipit_client_close(pipit_client* handle) {
  const Pinned client(handle);
  if (client.close() && --*client->handles == 0) client->client->close();
}
int pipit_client_closed(const pipit_client* handle) {
  const Pinned client(handle);
  return client == nullptr || client->client->closed() ? 1 : 0;
}
uint64_t pipit_client_id(const pipit_client* handle) {
  const Pinned client(handle);
  return client == nullptr ? 0 : client->client->id();
}

int pipit_publish(pipit_client* handle, pipit_str subject, pipit_str reply, pipit_str payload,
                  pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(subject) || broken(reply) || broken(payload)) return invalid(err, __func__, kBroken);
  return answer(err, __func__, client->client->publish(view(subject), view(payload), view(reply)));
}

int pipit_publish_msg(pipit_client* handle, const pipit_msg* msg, pipit_release release, void* ctx,
                      pipit_error* err) {
  const Pinned client(handle);
  // Destroyed with what is still in it: so it is released once, whatever comes of this.
  Payload payload = payload_of(msg, release, ctx);
  return publish_msg(__func__, client, msg, release != nullptr ? &payload : nullptr, WhenFull::wait,
                     err);
}

int pipit_try_publish(pipit_client* handle, pipit_str subject, pipit_str reply, pipit_str payload,
                      pipit_error* err) {
  const pipit_msg msg{subject, reply, {}, payload, nullptr};
  return publish_msg(__func__, Pinned(handle), &msg, nullptr, WhenFull::fail, err);
}

int pipit_try_publish_msg(pipit_client* handle, const pipit_msg* msg, pipit_release release,
                          void* ctx, pipit_error* err) {
  Payload payload = payload_of(msg, release, ctx);
  const int code = publish_msg(__func__, Pinned(handle), msg,
                               release != nullptr ? &payload : nullptr, WhenFull::fail, err);
  if (code != 0) payload.detach();
  return code;
}

int pipit_client_post(pipit_client* handle, pipit_on_done function, void* ctx,
                      pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, function != nullptr, {}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                client->client->post([function, context] { function(context.get()); }));
}

int pipit_respond(pipit_client* handle, const pipit_msg* msg, pipit_str payload, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (msg == nullptr) return invalid(err, __func__, "the message is null");
  if (broken(*msg) || broken(payload)) return invalid(err, __func__, kBroken);
  MessageView asked;
  asked.reply = view(msg->reply);
  return answer(err, __func__, client->client->respond(asked, view(payload)));
}

int pipit_subscribe(pipit_client* handle, pipit_str subject, pipit_str queue, pipit_on_msg on_msg,
                    void* ctx, pipit_release release, pipit_sub** out, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (on_msg == nullptr) return invalid(err, __func__, kNullCallback);
  if (broken(subject) || broken(queue)) return invalid(err, __func__, kBroken);
  auto sub =
      client->client->subscribe(view(subject), view(queue), message_callback(on_msg, context));
  if (!sub.ok()) return fail(err, __func__, sub.error());
  *out = make_handle(pipit_sub{std::move(sub).value()});
  return 0;
}

void pipit_sub_close(pipit_sub* handle) {
  if (const Pinned sub(handle); sub.close()) sub->sub.close();
}

int pipit_sub_close_after(pipit_sub* handle, uint64_t count, pipit_error* err) {
  const Pinned sub(handle);
  if (sub == nullptr) return invalid(err, __func__, sub.fault());
  if (count == 0)
    return invalid(err, __func__,
                   "`count` must be above 0; use pipit_sub_close() to unsubscribe now");
  sub->sub.close_after(count);
  return 0;
}

int pipit_sub_drain(pipit_sub* handle, int64_t timeout_ms, pipit_error* err) {
  const Pinned sub(handle);
  if (sub == nullptr) return invalid(err, __func__, sub.fault());
  return answer(err, __func__, sub->sub.drain(milliseconds(timeout_ms)));
}

int pipit_sub_drain_then(pipit_sub* handle, pipit_on_done on_done, void* ctx, pipit_release release,
                         pipit_error* err) {
  const Pinned sub(handle);
  const Context context(ctx, release);
  if (sub == nullptr) return invalid(err, __func__, sub.fault());
  if (on_done == nullptr) return invalid(err, __func__, kNullCallback);
  return answer(err, __func__, sub->sub.drain([on_done, context] { on_done(context.get()); }));
}

int pipit_request(pipit_client* handle, const pipit_msg* msg, int64_t timeout_ms,
                  pipit_on_reply on_reply, void* ctx, pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = request_fault(client, msg)) return invalid(err, __func__, fault);
  if (on_reply == nullptr) return invalid(err, __func__, kNullCallback);
  auto headers = Headers::parse(view(msg->headers));
  if (!headers.ok()) return fail(err, __func__, headers.error());
  const auto call = [on_reply, context](Result<MessageView> reply) {
    if (!reply.ok()) return on_reply(context.get(), code_of(reply), nullptr);
    const pipit_msg got = msg_of(reply.value());
    on_reply(context.get(), 0, &got);
  };
  return answer(
      err, __func__,
      client->client->request(view(msg->subject), headers.value(),
                              Payload::copy(view(msg->payload)), milliseconds(timeout_ms), call));
}

int pipit_request_wait(pipit_client* handle, const pipit_msg* msg, int64_t timeout_ms,
                       pipit_kept** out, pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (const char* fault = request_fault(client, msg)) return invalid(err, __func__, fault);
  auto headers = Headers::parse(view(msg->headers));
  if (!headers.ok()) return fail(err, __func__, headers.error());
  auto reply = client->client->request(view(msg->subject), headers.value(),
                                       Payload::copy(view(msg->payload)), milliseconds(timeout_ms));
  if (!reply.ok()) return fail(err, __func__, reply.error());
  *out = keep(std::move(reply).value());
  return 0;
}

int pipit_flush(pipit_client* handle, int64_t timeout_ms, pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  return answer(err, __func__, client->client->flush(milliseconds(timeout_ms)));
}

int pipit_callback_error(pipit_error* err) {
  const Error* const error = CallbackCode::current();
  return error == nullptr ? 0 : fail(err, error->where, *error);
}

int pipit_keep(const pipit_msg* msg, pipit_kept** out, pipit_error* err) {
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (msg == nullptr || msg->own == nullptr)
    return invalid(err, __func__, "the message was not received from Pipit");
  *out = keep(static_cast<const MessageView*>(msg->own)->retain());
  return 0;
}

const pipit_msg* pipit_kept_msg(const pipit_kept* kept) {
  return kept == nullptr ? nullptr : &kept->msg;
}
void pipit_kept_free(pipit_kept* kept) { delete kept; }

int pipit_header(pipit_str headers, pipit_str name, pipit_str* value) {
  if (value == nullptr || broken(headers) || broken(name)) return 0;
  MessageView message;
  message.headers = view(headers);
  const auto found = message.header(view(name));
  *value = str(found.value_or(std::string_view()));
  return found.has_value() ? 1 : 0;
}

// The cursor is the position of the line break before the next header.
int pipit_header_next(pipit_str headers, size_t* cursor, pipit_pair* out) {
  if (cursor == nullptr || out == nullptr) return 0;
  const std::string_view block = view(headers);
  int found = 0;
  while (found == 0 && *cursor < block.size()) {
    const size_t begin = std::min(block.find("\r\n", *cursor), block.size());
    *cursor = std::min(block.find("\r\n", begin + 2), block.size());
    proto::for_each_header(block.substr(begin, *cursor - begin),
                           [&](std::string_view name, std::string_view value) {
                             *out = {str(name), str(value)};
                             found = 1;
                           });
  }
  return found;
}

pipit_str pipit_header_status(pipit_str headers) {
  MessageView message;
  message.headers = view(headers);
  return str(message.status());
}

int pipit_headers_add(char* buffer, size_t capacity, size_t* len, pipit_str name, pipit_str value,
                      pipit_error* err) {
  if (buffer == nullptr || len == nullptr) return invalid(err, __func__, "the buffer is null");
  if (broken(name) || broken(value)) return invalid(err, __func__, kBroken);
  if (*len > capacity) return invalid(err, __func__, "`*len` exceeds `capacity`");
  auto headers = Headers::parse({buffer, *len});
  if (!headers.ok()) return fail(err, __func__, headers.error());
  if (auto added = headers.value().add(view(name), view(value)); !added.ok())
    return fail(err, __func__, added.error());
  const std::string_view block = headers.value().block();
  if (block.size() > capacity)
    return fail(err, __func__,
                {Errc::exhausted, 0, __func__, "the buffer is too small for this header"});
  std::memcpy(buffer, block.data(), block.size());
  *len = block.size();
  return 0;
}

int pipit_connect_then(pipit_server* server, pipit_str account, const pipit_client_options* options,
                       pipit_on_client on_done, void* ctx, pipit_release release,
                       pipit_error* err) {
  return connect_then_as(__func__, server, account, options, nullptr, on_done,
                         Context(ctx, release), err);
}

int pipit_connect_with_on_error_then(pipit_server* server, pipit_str account,
                                     const pipit_client_options* options,
                                     const pipit_error_hook* hook, pipit_on_client on_done,
                                     void* ctx, pipit_release release, pipit_error* err) {
  return connect_then_as(__func__, server, account, options, hook, on_done, Context(ctx, release),
                         err);
}

int pipit_flush_then(pipit_client* handle, int64_t timeout_ms, pipit_on_code on_done, void* ctx,
                     pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                client->client->flush(milliseconds(timeout_ms), reporting(on_done, context)));
}

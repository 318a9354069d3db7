// pipit_jetstream_request(): any request of the JetStream API, as JSON.
#include <cstdint>
#include <string>

#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

int pipit_jetstream_request(pipit_client* handle, pipit_str api, pipit_str json, int64_t timeout_ms,
                            pipit_kept** out, pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (const char* fault = fault_of(client, true, {api, json})) return invalid(err, __func__, fault);
  const auto response = streams_of(client, timeout_ms).request(view(api), view(json));
  if (!response.ok()) return fail(err, __func__, response.error());
  MessageView message;
  message.payload = response.value();
  *out = keep(message.retain());
  return 0;
}

int pipit_jetstream_request_then(pipit_client* handle, pipit_str api, pipit_str json,
                                 int64_t timeout_ms, pipit_on_reply on_done, void* ctx,
                                 pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {api, json}))
    return invalid(err, __func__, fault);
  const auto report = [on_done, context](const Result<std::string>& response) {
    MessageView message;
    if (response.ok()) message.payload = response.value();
    const pipit_msg msg = msg_of(message);
    on_done(context.get(), code_of(response), response.ok() ? &msg : nullptr);
  };
  return answer(err, __func__,
                streams_of(client, timeout_ms).request(view(api), view(json), report));
}

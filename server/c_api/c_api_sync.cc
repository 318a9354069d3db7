// The synchronous subscriptions of pipit/pipit.h.
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <utility>

#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

struct pipit_sync_sub {
  SyncSubscription sub;
};

int pipit_subscribe_sync(pipit_client* handle, pipit_str subject, pipit_str queue,
                         const pipit_sync_limits* limits, pipit_sync_sub** out, pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (const char* fault = fault_of(client, true, {subject, queue}))
    return invalid(err, __func__, fault);
  FeedLimits wanted;
  if (limits != nullptr && limits->messages != 0) wanted.messages = limits->messages;
  if (limits != nullptr && limits->bytes != 0) wanted.bytes = limits->bytes;
  auto sub = client->client->subscribe_sync(view(subject), view(queue), wanted);
  if (!sub.ok()) return fail(err, __func__, sub.error());
  *out = make_handle(pipit_sync_sub{std::move(sub).value()});
  return 0;
}

int pipit_sync_sub_next(pipit_sync_sub* handle, int64_t timeout_ms, pipit_kept** out,
                        pipit_error* err) {
  const Pinned sub(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (sub == nullptr) return invalid(err, __func__, sub.fault());
  auto message = sub->sub.next(milliseconds(timeout_ms));
  if (!message.ok()) return fail(err, __func__, message.error());
  *out = keep(std::move(message).value());
  return 0;
}

size_t pipit_sync_sub_pending(const pipit_sync_sub* handle) {
  const Pinned sub(handle);
  return sub == nullptr ? 0 : sub->sub.pending();
}
size_t pipit_sync_sub_pending_bytes(const pipit_sync_sub* handle) {
  const Pinned sub(handle);
  return sub == nullptr ? 0 : sub->sub.pending_bytes();
}
uint64_t pipit_sync_sub_dropped(const pipit_sync_sub* handle) {
  const Pinned sub(handle);
  return sub == nullptr ? 0 : sub->sub.dropped();
}

int pipit_sync_sub_drain(pipit_sync_sub* handle, pipit_error* err) {
  const Pinned sub(handle);
  if (sub == nullptr) return invalid(err, __func__, sub.fault());
  return answer(err, __func__, sub->sub.drain());
}

void pipit_sync_sub_close(pipit_sync_sub* handle) {
  if (const Pinned sub(handle); sub.close()) sub->sub.close();
}

int pipit_new_inbox(pipit_client* handle, char* buffer, size_t capacity, pipit_str* out,
                    pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr || buffer == nullptr) return invalid(err, __func__, kNullOut);
  *out = {};
  if (client == nullptr) return invalid(err, __func__, client.fault());
  const std::string inbox = client->client->new_inbox();
  if (inbox.size() >= capacity)
    return fail(err, __func__, {Errc::exhausted, 0, __func__, "the buffer is too small"});
  std::memcpy(buffer, inbox.c_str(), inbox.size() + 1);
  *out = {buffer, inbox.size()};
  return 0;
}

#include "jetstream/setup/refused_publishes.h"

#include "jetstream/store/refusals.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

RefusedPublishes::Why RefusedPublishes::why(const ApiError& error) {
  if (error.is(JsErr::insufficient_resources) || error.is(JsErr::account_resources_exceeded) ||
      error.is(JsErr::storage_resources_exceeded) || error.is(JsErr::memory_resources_exceeded))
    return Why::storage_limit;
  if (error.is(JsErr::message_too_large) || error.is(JsErr::headers_too_large))
    return Why::too_large;
  if (!error.is(JsErr::store_failed)) return Why::other;
  // A limit for each subject is often used as a lock, so whoever comes second expects to be refused.
  if (error.description == store::refused_for_subject().text) return Why::other;
  return error.description.starts_with("maximum ") ? Why::stream_limit : Why::disk;
}

void RefusedPublishes::count(const ApiError& error, Instant now) {
  Each& each = each_[static_cast<size_t>(why(error))];
  each.count.fetch_add(1, std::memory_order_relaxed);
  each.last_ns.store(now.ns(), std::memory_order_relaxed);
}

}  // namespace pipit::js

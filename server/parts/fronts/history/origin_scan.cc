#include "server/parts/fronts/history/origin_scan.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "jetstream/formats/message_ttl.h"
#include "protocol/headers.h"
#include "protocol/jetstream/api_requests.h"
#include "server/client/js_api/stream_reader.h"
#include "server/client/js_api/stream_records.h"
#include "server/crypto/identity.h"

namespace pipit::fronts {

OriginScan::OriginScan(JsApiClient& api, std::string hub_api, const OriginInfo& origin,
                       js::store::SequenceRange range, Found found,
                       std::function<void(const std::string& error)> failed)
    : api_(api),
      hub_api_(std::move(hub_api)),
      stream_(origin.config.name),
      consumer_("scan_" + make_unique_id().substr(0, 22)),
      counts_(origin.counts),
      allows_ttl_(origin.config.allow_msg_ttl),
      range_(range),
      found_(std::move(found)),
      failed_(std::move(failed)),
      next_seq_(range.first) {}

void OriginScan::start() {
  ConsumerConfig config;
  config.name = consumer_;
  config.durable = false;
  config.ack = AckPolicy::none;
  config.deliver = DeliverFrom::sequence;
  config.start_seq = range_.first;
  config.headers_only = true;
  config.more = R"("mem_storage":true)";
  config.inactive_threshold = std::chrono::minutes(1);
  const std::string body = write_consumer_config(config);
  const js::api::Request request =
      js::api::create_consumer({.stream = stream_, .name = consumer_, .config = body});
  api_.ask(request.subject(hub_api_), {}, request.body, api_.timeout_ns(),
           [&api = api_, weak = weak_from_this()](const JsApiClient::Answer* answer) {
             api.later([weak, error = error_in(answer)] {
               if (const auto self = weak.lock())
                 error.empty() ? self->read() : self->failed_(error);
             });
           });
}

void OriginScan::read() {
  constexpr uint64_t kMaxPiece = 1024;
  deliveries_before_ = deliveries_;
  const uint64_t most = std::min(range_.last + 2 - next_seq_, kMaxPiece);
  ConsumerRead batch{stream_, consumer_, static_cast<int64_t>(most), api_.timeout_ns()};
  batch.api_prefix = hub_api_;
  batch.take = [weak = weak_from_this()](const JsApiClient::Answer& message) {
    const auto self = weak.lock();
    if (self != nullptr) self->on_message(message);
    return self != nullptr && !self->has_hole_ && !self->is_at_end_;
  };
  batch.done = [weak = weak_from_this()](const std::string& error) {
    if (const auto self = weak.lock()) self->on_batch(error);
  };
  read_consumer(api_, std::move(batch));
}

// A message that was lost on its way must not pass for a deleted one.
void OriginScan::on_message(const JsApiClient::Answer& message) {
  const js::AckPlace place = message.place();
  has_hole_ = place.consumer_seq != ++deliveries_ || place.stream_seq < next_seq_;
  if (has_hole_) return;
  if (place.stream_seq > next_seq_) piece_.deleted.push_back({next_seq_, place.stream_seq - 1});
  next_seq_ = place.stream_seq + 1;
  is_at_end_ = place.stream_seq > range_.last || place.stream_seq >= counts_.last_seq;
  if (place.stream_seq > range_.last) return;
  const auto ttl = allows_ttl_ ? proto::header_value(message.headers, "Nats-TTL") : std::nullopt;
  piece_.messages.push_back({place.stream_seq, place.ts_ns,
                             ttl ? js::parse_message_ttl(*ttl).value_or(0) : 0,
                             std::string(message.subject)});
}

void OriginScan::on_batch(const std::string& error) {
  const bool is_drained = deliveries_ == deliveries_before_;
  if (is_at_end_ || is_drained || has_hole_ || !error.empty())
    api_.publish(js::api::delete_consumer(stream_, consumer_).subject(hub_api_), {}, {});
  if (has_hole_ || !error.empty()) return failed_(has_hole_ ? "a message was lost" : error);
  if (is_drained) {
    // Only a count proves that the last messages were deleted: the consumer may read a replica that is behind.
    const js::store::SequenceRange rest{next_seq_, counts_.last_seq};
    if (range_.first == counts_.first_seq && deliveries_ == counts_.messages)
      piece_.deleted.push_back(rest);
    else
      piece_.undelivered = rest;
  }
  found_(std::exchange(piece_, {}), is_at_end_ || is_drained);
}

}  // namespace pipit::fronts

#include "server/fronts/history/deletion_scan.h"

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "protocol/jetstream/api_requests.h"
#include "server/client/js_api/stream_reader.h"
#include "server/client/js_api/stream_records.h"
#include "server/crypto/identity.h"

namespace pipit::fronts {

DeletionScan::DeletionScan(JsApiClient& api, std::string hub_api, const OriginInfo& origin,
                           Found found, std::function<void(const std::string& error)> failed)
    : api_(api),
      hub_api_(std::move(hub_api)),
      stream_(origin.config.name),
      consumer_("scan_" + make_unique_id().substr(0, 22)),
      counts_(origin.counts),
      found_(std::move(found)),
      failed_(std::move(failed)),
      next_seq_(counts_.first_seq) {}

void DeletionScan::start() {
  ConsumerConfig config;
  config.name = consumer_;
  config.durable = false;
  config.ack = AckPolicy::none;
  config.inactive_threshold = std::chrono::minutes(1);
  config.more = R"("mem_storage":true,"headers_only":true)";
  const std::string body = write_consumer_config(config);
  const js::api::Request request =
      js::api::create_consumer({.stream = stream_, .name = consumer_, .config = body});
  api_.write(request.subject(hub_api_), {}, request.body,
             [weak = weak_from_this()](const std::string& error, uint64_t) {
               if (const auto self = weak.lock())
                 error.empty() ? self->read() : self->failed_(error);
             });
}

void DeletionScan::read() {
  constexpr int64_t kBatch = 1024;
  deliveries_before_ = deliveries_;
  ConsumerRead batch{stream_, consumer_, kBatch, api_.timeout_ns()};
  batch.api_prefix = hub_api_;
  batch.take = [weak = weak_from_this()](const JsApiClient::Answer& message) {
    const auto self = weak.lock();
    if (self != nullptr) self->on_message(message.place());
    return self != nullptr && !self->has_hole_ && !self->is_at_end_;
  };
  batch.done = [weak = weak_from_this()](const std::string& error) {
    if (const auto self = weak.lock()) self->on_batch(error);
  };
  read_consumer(api_, std::move(batch));
}

// A message that was lost on its way must not pass for a deleted one.
void DeletionScan::on_message(const js::AckPlace& place) {
  has_hole_ = place.consumer_seq != ++deliveries_;
  if (has_hole_) return;
  if (place.stream_seq > next_seq_) ranges_.push_back({next_seq_, place.stream_seq - 1});
  next_seq_ = place.stream_seq + 1;
  is_at_end_ = place.stream_seq >= counts_.last_seq;
}

void DeletionScan::on_batch(const std::string& error) {
  is_at_end_ |= deliveries_ == deliveries_before_;
  if (is_at_end_ || has_hole_ || !error.empty())
    api_.publish(js::api::delete_consumer(stream_, consumer_).subject(hub_api_), {}, {});
  if (has_hole_ || !error.empty()) return failed_(has_hole_ ? "a message was lost" : error);
  if (is_at_end_ && next_seq_ <= counts_.last_seq) {
    // Only the count proves that the last messages were deleted: the consumer may read a replica that is behind.
    if (deliveries_ != counts_.messages) return failed_("the stream has changed meanwhile");
    ranges_.push_back({next_seq_, counts_.last_seq});
  }
  found_(std::exchange(ranges_, {}), is_at_end_);
}

}  // namespace pipit::fronts

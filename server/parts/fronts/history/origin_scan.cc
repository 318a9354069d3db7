#include "server/parts/fronts/history/origin_scan.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "jetstream/formats/message_ttl.h"
#include "protocol/headers.h"

namespace pipit::fronts {

OriginScan::OriginScan(JsApiClient& api, std::string hub_api, const OriginInfo& origin,
                       js::store::SequenceRange range, Found found)
    : reader_(std::make_shared<OrderedReader>(
          api,
          StreamRead{.stream = origin.config.name,
                     .api_prefix = std::move(hub_api),
                     .first_seq = range.first,
                     .headers_only = true},
          [this](const JsApiClient::Answer& message) { on_message(message); })),
      counts_(origin.counts),
      allows_ttl_(origin.config.allow_msg_ttl),
      range_(range),
      found_(std::move(found)),
      next_seq_(range.first) {}

void OriginScan::read() {
  constexpr uint64_t kMaxPiece = 1024;
  const uint64_t most = std::min(range_.last + 2 - next_seq_, kMaxPiece);
  reader_->read(static_cast<int64_t>(most), counts_.last_seq,
                [this](const Result<void>& result) { on_batch(result); });
}

void OriginScan::on_message(const JsApiClient::Answer& message) {
  const js::AckPlace place = message.place();
  if (is_at_end_) return;
  ++deliveries_;
  if (place.stream_seq > next_seq_) piece_.deleted.push_back({next_seq_, place.stream_seq - 1});
  next_seq_ = place.stream_seq + 1;
  is_at_end_ = place.stream_seq > range_.last || place.stream_seq >= counts_.last_seq;
  if (place.stream_seq > range_.last) return;
  const auto ttl = allows_ttl_ ? proto::header_value(message.headers, "Nats-TTL") : std::nullopt;
  piece_.messages.push_back({place.stream_seq, place.ts_ns,
                             ttl ? js::parse_message_ttl(*ttl).value_or(0) : 0,
                             std::string(message.subject)});
}

void OriginScan::on_batch(const Result<void>& result) {
  const Found found = found_;  // copied, because the callback may destroy the scan
  if (!is_at_end_ && !result.ok()) return found(result.error(), true);
  const bool is_drained = !is_at_end_ && reader_->is_at_end();
  if (is_at_end_ || is_drained) reader_->close();
  if (is_drained) {
    // Only a count proves that the last messages were deleted: the consumer may read a replica that is behind.
    const js::store::SequenceRange rest{next_seq_, counts_.last_seq};
    if (range_.first == counts_.first_seq && deliveries_ == counts_.messages)
      piece_.deleted.push_back(rest);
    else
      piece_.undelivered = rest;
  }
  found(std::exchange(piece_, {}), is_at_end_ || is_drained);
}

}  // namespace pipit::fronts

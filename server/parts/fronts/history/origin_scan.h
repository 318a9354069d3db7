// OriginScan: reads the headers of a range of messages of a stream of the hub, by a consumer that lives only for that.
//
// Owned by a shared_ptr, on the reactor of the front. It ends when its owner lets go; the hub then removes the consumer.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "server/client/js_api/js_api_client.h"
#include "server/parts/fronts/history/origin_info.h"

namespace pipit::fronts {

class OriginScan : public std::enable_shared_from_this<OriginScan> {
 public:
  // Called outside of deliveries with the next piece. Call read() for more, unless it is the last.
  using Found = std::function<void(OriginPiece piece, bool is_last)>;

  // `range` is within the sequences of `origin`. The scan also reads the first message after it. `failed` is called like
  // `found`, and is the last call.
  OriginScan(JsApiClient& api, std::string hub_api, const OriginInfo& origin,
             js::store::SequenceRange range, Found found,
             std::function<void(const std::string& error)> failed);

  void start();
  void read();

 private:
  void on_message(const JsApiClient::Answer& message);
  void on_batch(const std::string& error);

  JsApiClient& api_;
  const std::string hub_api_, stream_, consumer_;
  const OriginInfo::Counts counts_;
  const bool allows_ttl_;
  const js::store::SequenceRange range_;
  const Found found_;
  const std::function<void(const std::string& error)> failed_;
  OriginPiece piece_;
  uint64_t next_seq_;
  uint64_t deliveries_ = 0, deliveries_before_ = 0;  // in all, and before this batch
  bool has_hole_ = false, is_at_end_ = false;
};

}  // namespace pipit::fronts

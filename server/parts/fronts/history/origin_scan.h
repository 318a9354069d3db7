// OriginScan: reads the headers of a range of messages of a stream of the hub, by a consumer that lives only for that.
//
// Use it on the reactor of the front. Its callback may destroy it. The hub removes the consumer of an abandoned scan.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "server/client/js_api/ordered_reader.h"
#include "server/parts/fronts/history/origin_info.h"

namespace pipit::fronts {

class OriginScan {
 public:
  // Called outside of deliveries with the next piece. Call read() for more, unless it is the last or an error.
  using Found = std::function<void(Result<OriginPiece> piece, bool is_last)>;

  // `range` is within the sequences of `origin`. The scan also reads the first message after it.
  OriginScan(JsApiClient& api, std::string hub_api, const OriginInfo& origin,
             js::store::SequenceRange range, Found found);

  void read();

 private:
  void on_message(const JsApiClient::Answer& message);
  void on_batch(const Result<void>& result);

  const std::shared_ptr<OrderedReader> reader_;
  const OriginInfo::Counts counts_;
  const bool allows_ttl_;
  const js::store::SequenceRange range_;
  const Found found_;
  OriginPiece piece_;
  uint64_t next_seq_;
  uint64_t deliveries_ = 0;
  bool is_at_end_ = false;
};

}  // namespace pipit::fronts

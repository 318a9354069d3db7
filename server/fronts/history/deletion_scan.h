// DeletionScan: finds the deleted messages of a stream of the hub by reading the headers of all others. It is for streams
// whose list of deleted messages does not fit into an answer.
//
// Owned by a shared_ptr, on the reactor of the front. It ends when its owner lets go; the hub then removes the consumer.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "server/client/js_api/js_api_client.h"
#include "server/fronts/history/origin_info.h"

namespace pipit::fronts {

class DeletionScan : public std::enable_shared_from_this<DeletionScan> {
 public:
  // Called outside of deliveries with the next deleted ranges. Call read() for more, unless they are the last.
  using Found = std::function<void(SequenceRanges ranges, bool is_last)>;

  // `failed` is called like `found`, and is the last call.
  DeletionScan(JsApiClient& api, std::string hub_api, const OriginInfo& origin, Found found,
               std::function<void(const std::string& error)> failed);

  void start();
  void read();

 private:
  void on_message(const js::AckPlace& place);
  void on_batch(const std::string& error);

  JsApiClient& api_;
  const std::string hub_api_, stream_, consumer_;
  const OriginInfo::Counts counts_;
  const Found found_;
  const std::function<void(const std::string& error)> failed_;
  SequenceRanges ranges_;
  uint64_t next_seq_;
  uint64_t deliveries_ = 0, deliveries_before_ = 0;  // in all, and before this batch
  bool has_hole_ = false, is_at_end_ = false;
};

}  // namespace pipit::fronts

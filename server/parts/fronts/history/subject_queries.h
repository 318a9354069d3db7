// SubjectQueries: asks the hub for the oldest message of each subject whose readers wait at a hole in a copy. While the copy lags,
// only the hub knows what max_msgs_per_subject and rollups have removed. A front-end server need not have permission to get
// single messages, so a query reads one header with a temporary consumer.
//
// On the reactor of its front, outside of deliveries. The front outlives it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>

#include "server/client/js_api/ordered_reader.h"
#include "server/parts/fronts/front.h"
#include "server/parts/history/origins.h"

namespace pipit::fronts {

class SubjectQueries {
 public:
  SubjectQueries(Front& front, Origins& origins, std::string stream);
  SubjectQueries(const SubjectQueries&) = delete;

  // Passes the answer to Origins, unless the query fails. `copied_seq`: the copy's last sequence.
  void start(SubjectQuery query, uint64_t copied_seq);
  size_t running() const { return running_.size(); }

 private:
  struct Running {
    SubjectQuery query;
    uint64_t first_seq = 0;  // 0 until the hub delivers a message
    std::shared_ptr<OrderedReader> reader = nullptr;
  };

  Front& front_;
  Origins& origins_;
  const std::string stream_;
  std::list<Running> running_;
};

}  // namespace pipit::fronts

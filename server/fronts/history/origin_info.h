// OriginInfo: the hub's answer to STREAM.INFO. Pure.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "jetstream/config/stream_config.h"
#include "jetstream/store/store.h"
#include "pipit/result.h"

namespace pipit::fronts {

using SequenceRanges = std::vector<js::store::SequenceRange>;  // ascending

struct OriginInfo {
  struct Counts {
    uint64_t messages = 0, first_seq = 0, last_seq = 0;
    bool operator==(const Counts&) const = default;
    // Of the messages after the first one.
    uint64_t deleted() const { return messages == 0 ? 0 : last_seq - first_seq + 1 - messages; }
  };

  js::StreamConfig config;
  int64_t created_ns = 0;  // Unix time; 0: the hub has no such stream
  Counts counts;
  SequenceRanges deleted;  // if the request has asked for them
  size_t bytes = 0;        // of the answer

  // The error has the text of the hub's.
  static Result<OriginInfo> read(std::string_view json);

  // Whether the list of deleted messages is short, and an answer with it stays far below `max_payload`. A larger answer would
  // close the link.
  bool may_list_deleted(size_t max_payload) const;
};

}  // namespace pipit::fronts

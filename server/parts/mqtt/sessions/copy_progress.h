// CopyProgress: how far the messages of an account's streams were copied into the queues of its sessions. After a start,
// catch_up() continues there.
//
// The record has the time in its first line, and a line "<life> <sequence> <stream>" for each position. Records of earlier
// releases have only the time.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/parts/mqtt/stream_queries.h"

namespace pipit::mqtt {

struct CopyProgress {
  // [a reactor] The streams' current positions. Save them only after their messages are copied.
  static CopyProgress now(Reactor& reactor, const Account& account);
  static CopyProgress read(std::string_view record);
  std::string record() const;

  int64_t unix_ns = 0;  // all earlier messages were copied; 0: there is no record
  // For the streams that had later messages. Idle streams are omitted to keep the record small.
  std::vector<StreamPosition> positions = {};
};

}  // namespace pipit::mqtt

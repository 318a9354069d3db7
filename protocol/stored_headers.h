// StoredHeaders: the headers of a message that a stream has sent as the answer to a direct get.
//
// The stream appends its headers to those of the message, which may have the same names, as republished messages do, or
// a status.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>

namespace pipit::proto {

// Its views point into the header block.
struct StoredHeaders {
  std::string_view own;  // the block as it was published, without its empty line
  std::string_view subject, time;
  uint64_t seq = 0;

  // Returns nullopt if the reply is a status instead of a message.
  static std::optional<StoredHeaders> read(std::string_view block);
};

}  // namespace pipit::proto

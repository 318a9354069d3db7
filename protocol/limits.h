// Limits of the wire that are not options. What happens at each stands beside it.
#pragma once
#include <cstddef>
#include <cstdint>

namespace pipit::proto {

// A size in a control line has at most this many digits; more is a protocol violation.
inline constexpr size_t kMaxSizeDigits = 9;
// What connections to us may ask for at most, when max_payload is -1.
inline constexpr int64_t kMaxSize = 999'999'999;
// The longest line on a leaf link, as in nats-server. The receiver of a longer one closes the link.
inline constexpr size_t kMaxLeafLine = size_t{64} * 1024;
// The bytes of subject, reply subject and queue groups that such a line always has room for.
inline constexpr size_t kMaxLeafNames = kMaxLeafLine - 32;

}  // namespace pipit::proto

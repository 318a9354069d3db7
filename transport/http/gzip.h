// Inflates the body of a request that has `Content-Encoding: gzip`. Any thread.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

#include "pipit/result.h"

namespace pipit::net {

// Errc::exhausted: the result would have more than `max` bytes. Errc::invalid_argument: `bytes` are not gzip or not
// complete, or this build has no zlib.
Result<std::string> gunzip(std::string_view bytes, size_t max);

}  // namespace pipit::net

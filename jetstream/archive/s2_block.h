// Decodes a block of S2, the superset of Snappy by klauspost/compress. It adds copies that reuse
// the previous copy's offset. Debian has no library for it. The input is untrusted: an invalid
// block only causes an error. Pure.
#pragma once
#include <pipit/result.h>

#include <cstddef>
#include <string>
#include <string_view>

namespace pipit::js::archive {

// Decompresses `block` into `out`. Returns Errc::invalid_argument if it is invalid, or expands to
// more than `most` bytes.
Result<void> decode_s2_block(std::string_view block, size_t most, std::string& out);

}  // namespace pipit::js::archive

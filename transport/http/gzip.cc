#include "transport/http/gzip.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "pipit/result.h"
#include "pipit_config.h"

#if PIPIT_DEFLATE
#include <zlib.h>
#endif

namespace pipit::net {

Result<std::string> gunzip([[maybe_unused]] std::string_view bytes, [[maybe_unused]] size_t max) {
#if PIPIT_DEFLATE
  constexpr size_t kFirstRoom = 4096, kMaxRoom = size_t{1} << 30;
  constexpr int kGzipFormat = 16 + MAX_WBITS;
  z_stream z{};
  z.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  z.avail_in = static_cast<uInt>(bytes.size());
  std::string text;
  int status = inflateInit2(&z, kGzipFormat);
  while (status == Z_OK && text.size() <= max) {
    const size_t had = text.size();
    // resize() fills the room, so it grows with the current member and not with the whole text.
    const size_t of_member = z.total_out;
    const size_t room = std::min(std::clamp(of_member, kFirstRoom, kMaxRoom), max - had + 1);
    text.resize(had + room);
    z.next_out = reinterpret_cast<Bytef*>(text.data() + had);
    z.avail_out = static_cast<uInt>(room);
    status = inflate(&z, Z_NO_FLUSH);
    text.resize(text.size() - z.avail_out);
    // A gzip file may consist of several members.
    if (status == Z_STREAM_END && z.avail_in > 0) status = inflateReset(&z);
  }
  inflateEnd(&z);
  if (text.size() > max) return Error{Errc::exhausted, 0, "inflate", "the body is too large"};
  if (status == Z_STREAM_END) return text;
#endif
  return Error{Errc::invalid_argument, 0, "inflate", "the body is not a complete gzip file"};
}

}  // namespace pipit::net

// Scans bytes as a segment of each format, with and without checksums: the scan ends, moves forward only, and
// stays within them.
#include <cstdint>
#include <cstdlib>

#include "jetstream/store/records/segment_scan.h"

using namespace pipit::js::store;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const Bytes bytes = std::as_bytes(std::span(data, size));
  for (const auto& [version, verify] : {std::pair<uint16_t, bool>{1, true},
                                        {1, false},
                                        {2, true},
                                        {2, false},
                                        {3, true},
                                        {3, false}}) {
    FileWindow window(bytes);
    SegmentScan scan(window, {0x0123456789abcdef, 0, version, static_cast<uint32_t>(size / 2)},
                     verify);
    uint64_t before = 0;
    for (SegmentScan::Found found; (found = scan.next()) != SegmentScan::Found::end;) {
      if (scan.offset() < before || scan.data_end() > size) std::abort();
      if (scan.data_end() <= scan.offset()) std::abort();
      before = scan.offset();
      if (found != SegmentScan::Found::record || !scan.parsed().body_good) continue;
      const std::string_view payload = scan.parsed().record.payload;
      const char* const end = reinterpret_cast<const char*>(data) + size;
      // The messages of a block lie in the scan's own buffer, where the sanitizer checks this read.
      if (version == kBlockFormatVersion)
        (void)checksum(bytes_of(payload));
      else if (payload.data() + payload.size() > end)
        std::abort();
    }
  }
  return 0;
}

// Reads bytes as a record, a batch header and a segment header at the place they claim, in both formats, with and
// without checksums: whatever they say, no reader leaves them.
#include <cstdint>
#include <cstdlib>

#include "jetstream/store/packing.h"

using namespace pipit::js::store;

namespace {

void read_as_record(Bytes bytes, const SegmentFormat& format, bool verify) {
  const auto parsed = read_record(bytes, format, 0x68, verify);
  if (!parsed || !parsed->body_good) return;
  const Record& record = parsed->record;
  if (parsed->end > aligned(bytes.size()) || parsed->end > record.most_size()) std::abort();
  std::string unpacked;
  Record plain = record;
  if (unpack(plain, unpacked) && plain.headers.size() + plain.payload.size() > kMaxRecord)
    std::abort();
  // What was read and is written again is read as the same.
  std::string again;
  write_record(again, record, {2}, 128);
  const auto second = read_record(bytes_of(again), {2}, 128);
  if (!second || !second->body_good || second->record.subject != record.subject ||
      second->record.headers != record.headers || second->record.payload != record.payload ||
      second->record.packed != record.packed || second->record.id != record.id ||
      second->counted != parsed->counted)
    std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const Bytes bytes = std::as_bytes(std::span(data, size));
  for (uint16_t version = 1; version <= kFormatVersion; ++version) {
    const SegmentFormat format{0x0123456789abcdef, 0, version};
    for (const bool verify : {true, false}) read_as_record(bytes, format, verify);
    (void)erasure_of(bytes, format, 0x68, 50);
    (void)read_batch_header(bytes, format, 0x40);
  }
  SegmentHeader header;
  (void)read_segment_header(bytes, header);
  return 0;
}

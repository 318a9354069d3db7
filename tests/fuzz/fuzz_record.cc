// Reads bytes as a record, a batch header and a segment header at the place they claim, in each format, with and
// without checksums: whatever they say, no reader leaves them.
#include <cstdint>
#include <cstdlib>

#include "jetstream/store/records/packing.h"
#include "jetstream/store/records/record_block.h"

using namespace pipit::js::store;

namespace {

// A block that is built again from its messages has the same ones.
void read_as_block(const Record& block) {
  BlockReader first, second;
  if (!first.decode(block)) return;
  BlockBuilder builder;
  for (const ParsedRecord& each : first.messages()) {
    if (!builder.accepts(each.record) || each.counted > kLargestInBlock) return;
    builder.add(each.record, each.counted);
  }
  if (!second.decode(builder.finish())) std::abort();
  for (const ParsedRecord& each : first.messages()) {
    const ParsedRecord* const again = second.find(each.record.seq);
    if (again == nullptr || again->counted != each.counted ||
        again->record.ts_ns != each.record.ts_ns || again->record.subject != each.record.subject ||
        again->record.payload != each.record.payload)
      std::abort();
  }
}

void read_as_record(Bytes bytes, const SegmentFormat& format, bool verify) {
  const auto parsed = read_record(bytes, format, 0x68, verify);
  if (!parsed || !parsed->body_good) return;
  const Record& record = parsed->record;
  if (parsed->end > aligned(bytes.size()) || parsed->end > record.most_size()) std::abort();
  if (record.kind == RecordKind::block) return read_as_block(record);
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
  for (uint16_t version = 1; version <= kBlockFormatVersion; ++version) {
    const SegmentFormat format{0x0123456789abcdef, 0, version};
    for (const bool verify : {true, false}) read_as_record(bytes, format, verify);
    (void)erasure_of(bytes, format, 0x68, 50);
    (void)read_batch_header(bytes, format, 0x40);
  }
  SegmentHeader header;
  (void)read_segment_header(bytes, header);
  return 0;
}

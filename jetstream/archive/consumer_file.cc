#include "jetstream/archive/consumer_file.h"

#include "jetstream/archive/little_endian.h"

namespace pipit::js::archive {

// Pending sequences are relative to the ack floor. Timestamps count back from the latest one; in
// version 1 they count from the earliest.
Result<ConsumerFile> read_consumer_file(std::string_view bytes) {
  constexpr uint64_t kMagic = 22;
  constexpr int64_t kSecondNs = 1'000'000'000, kSecondsMost = int64_t{1} << 33;
  NumberReader numbers(bytes);
  const bool known = numbers.fixed(1) == kMagic;
  const uint64_t version = numbers.fixed(1);
  ConsumerFile file;
  for (uint64_t* const value : {&file.ack_floor.consumer, &file.ack_floor.stream,
                                &file.delivered.consumer, &file.delivered.stream})
    *value = numbers.varint();
  if (version == 1) {
    if (file.ack_floor.consumer > 1) file.delivered.consumer += file.ack_floor.consumer - 1;
    if (file.ack_floor.stream > 1) file.delivered.stream += file.ack_floor.stream - 1;
  }
  const uint64_t pending = numbers.varint();
  const int64_t base = pending > 0 ? numbers.signed_varint() : 0;
  for (uint64_t i = 0; i < pending && numbers.ok(); ++i) {
    ConsumerFile::Pending one;
    one.place.stream = numbers.varint() + file.ack_floor.stream;
    if (version == 2) one.place.consumer = numbers.varint() + file.ack_floor.consumer;
    const int64_t offset = numbers.signed_varint();
    if (base < -kSecondsMost || base > kSecondsMost || offset < -kSecondsMost ||
        offset > kSecondsMost)
      numbers.fail();
    else
      one.at_ns = (version == 1 ? base + offset : base - offset) * kSecondNs;
    file.pending.push_back(one);
  }
  const uint64_t redelivered = numbers.varint();
  for (uint64_t i = 0; i < redelivered && numbers.ok(); ++i) {
    const uint64_t seq = numbers.varint() + file.ack_floor.stream;
    file.redelivered.push_back({numbers.varint(), seq});
  }
  if (!known || !numbers.ok() || version < 1 || version > 2)
    return archive_fault("the state of a consumer is damaged");
  return file;
}

}  // namespace pipit::js::archive

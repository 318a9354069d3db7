// The entries of a stream's backup as nats-server writes it since 2.15: "NATSARC1", then one entry
// after the other, each with a name, a time, a sequence, and a header and a payload in one piece.
// jetstream/transfer/ interprets the entries.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/archive/byte_stream.h"

namespace pipit::js::archive {

inline constexpr std::string_view kArchiveMagic = "NATSARC1";

struct EntryHead {
  std::string name;
  int64_t time_ns = 0;
  uint64_t seq = 0;
  uint64_t header_size = 0, payload_size = 0;  // the two parts of the body
  uint64_t body_size() const { return header_size + payload_size; }
};

class EntryWriter {
 public:
  // `to` outlives this.
  explicit EntryWriter(ByteSink& to) : to_(to) {}

  Result<void> write(std::string_view name, int64_t time_ns, uint64_t seq, std::string_view header,
                     std::string_view payload);
  // Writes the end marker, without which a reader considers the archive truncated.
  Result<void> end() { return write({}, 0, 0, {}, {}); }

 private:
  ByteSink& to_;
  std::string head_;
  bool begun_ = false;
};

class EntryReader {
 public:
  // `from` outlives this.
  explicit EntryReader(ByteSource& from) : from_(from) {}

  // Returns the next entry's header, or nothing at the end of the input. That alone does not mean
  // that the archive is complete.
  Result<std::optional<EntryHead>> next();
  // Reads the body of the entry that next() returned. Fails without reading if the body exceeds
  // `most` bytes.
  Result<void> read_body(std::string& out, uint64_t most);

 private:
  Result<std::optional<unsigned char>> byte();
  Result<uint64_t> number();
  Result<void> fill(char* out, size_t size);

  ByteSource& from_;
  std::string buffer_;  // read ahead
  size_t at_ = 0;
  uint64_t body_left_ = 0;
  bool begun_ = false;
};

}  // namespace pipit::js::archive

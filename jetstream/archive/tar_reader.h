// Reads the files of a tar archive in order (USTAR, with PAX records for long names). It supports
// what Go's archive/tar writes for nats-server; backups contain no folders or links. The input is
// untrusted.
#pragma once
#include <cstdint>
#include <string>

#include "jetstream/archive/byte_stream.h"

namespace pipit::js::archive {

struct TarFile {
  std::string name, content;
};

class TarReader {
 public:
  // `from` outlives this.
  explicit TarReader(ByteSource& from) : from_(from) {}

  // Returns false at the end of the archive. Fails if a file exceeds `most` bytes.
  Result<bool> next(TarFile& file, uint64_t most);

 private:
  Result<void> read_content(uint64_t size, std::string& out);

  ByteSource& from_;
};

}  // namespace pipit::js::archive

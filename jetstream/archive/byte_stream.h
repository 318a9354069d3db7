// ByteSource and ByteSink: sequential input and output. They keep archive readers and writers
// independent of files, clients and sockets. One thread at a time.
#pragma once
#include <pipit/result.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/to_size.h"

namespace pipit::js::archive {

class ByteSource {
 public:
  virtual ~ByteSource() = default;
  // Reads up to `size` bytes into `out`, and returns their number, or 0 at the end. May block.
  virtual Result<size_t> read(char* out, size_t size) = 0;
};

class ByteSink {
 public:
  virtual ~ByteSink() = default;
  // Writes all bytes. May block.
  virtual Result<void> write(std::string_view bytes) = 0;
};

// Every reader of an archive reports damaged bytes by this error.
inline Error archive_fault(std::string text) {
  return {Errc::invalid_argument, 0, "archive", std::move(text)};
}

// Reads `size` bytes, or fewer at the end of the input.
inline Result<size_t> read_all(ByteSource& source, char* out, size_t size) {
  size_t have = 0;
  while (have < size) {
    auto more = source.read(out + have, size - have);
    if (!more) return more;
    if (more.value() == 0) break;
    have += more.value();
  }
  return have;
}

// Replaces `out` with the next `size` bytes, or fails if the input is shorter. It allocates as the
// bytes arrive, because `size` is untrusted.
inline Result<void> read_exactly(ByteSource& source, uint64_t size, std::string& out) {
  constexpr uint64_t kStep = 1u << 20;
  out.clear();
  while (out.size() < size) {
    const size_t before = out.size();
    const size_t step = to_size(size - before < kStep ? size - before : kStep);
    out.resize(before + step);
    const auto have = read_all(source, out.data() + before, step);
    if (!have) return have.error();
    if (have.value() < step) return archive_fault("the backup is truncated");
  }
  return {};
}

// Replaces `out` with the remaining input. Fails if that exceeds `most` bytes.
inline Result<void> read_rest(ByteSource& source, uint64_t most, std::string& out) {
  constexpr size_t kStep = 1u << 20;
  out.clear();
  for (;;) {
    const size_t before = out.size();
    out.resize(before + kStep);
    const auto have = read_all(source, out.data() + before, kStep);
    if (!have) return have.error();
    out.resize(before + have.value());
    if (out.size() > most) return archive_fault("the data exceeds the size limit");
    if (have.value() < kStep) return {};
  }
}

// Bytes in memory, which outlive this.
class TextSource final : public ByteSource {
 public:
  explicit TextSource(std::string_view text) : rest_(text) {}
  Result<size_t> read(char* out, size_t size) override {
    const size_t part = rest_.copy(out, size);
    rest_.remove_prefix(part);
    return part;
  }

 private:
  std::string_view rest_;
};

}  // namespace pipit::js::archive

#include "jetstream/archive/tar_reader.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>

namespace pipit::js::archive {
namespace {

constexpr size_t kTarBlock = 512;
constexpr uint64_t kPaxMost = 1u << 20;

// A field that ends at a zero byte or at its end.
std::string_view text_field(std::string_view block, size_t at, size_t size) {
  const std::string_view field = block.substr(at, size);
  return field.substr(0, field.find('\0'));
}

std::optional<uint64_t> octal(std::string_view field) {
  while (field.starts_with(' ')) field.remove_prefix(1);
  while (field.ends_with(' ')) field.remove_suffix(1);
  uint64_t value = 0;
  const char* const end = field.data() + field.size();
  const auto [behind, status] = std::from_chars(field.data(), end, value, 8);
  if (field.empty() || status != std::errc() || behind != end) return {};
  return value;
}

bool has_right_sum(std::string_view block) {
  constexpr size_t kSumAt = 148, kSumSize = 8;
  uint64_t sum = 0;
  for (size_t i = 0; i < block.size(); ++i)
    sum += i >= kSumAt && i < kSumAt + kSumSize ? ' ' : static_cast<unsigned char>(block[i]);
  return octal(text_field(block, kSumAt, kSumSize)) == sum;
}

// Parses a series of "LENGTH KEY=VALUE\n" records. Returns false if they are malformed or
// unsupported.
bool read_pax(std::string_view records, std::string& path) {
  while (!records.empty()) {
    size_t size = 0;
    const auto [blank, status] =
        std::from_chars(records.data(), records.data() + records.size(), size);
    const auto digits = static_cast<size_t>(blank - records.data());
    if (status != std::errc() || size <= digits + 1 || size > records.size()) return false;
    const std::string_view record = records.substr(digits + 1, size - digits - 2);
    constexpr std::string_view kPath = "path=";
    if (record.starts_with(kPath)) path = record.substr(kPath.size());
    if (record.starts_with("size=")) return false;  // only for more than 8 GB
    records.remove_prefix(size);
  }
  return true;
}

}  // namespace

Result<void> TarReader::read_content(uint64_t size, std::string& out) {
  PIPIT_TRY(read_exactly(from_, size, out));
  std::string padding;
  return read_exactly(from_, (kTarBlock - size % kTarBlock) % kTarBlock, padding);
}

Result<bool> TarReader::next(TarFile& file, uint64_t most) {
  const auto fault = [] { return archive_fault("the data is not a stream backup"); };
  std::string path;  // from a preceding PAX record
  for (;;) {
    std::string block(kTarBlock, '\0');
    const auto have = read_all(from_, block.data(), block.size());
    if (!have) return have.error();
    if (have.value() == 0) return archive_fault("the backup is truncated");
    if (have.value() < block.size()) return fault();
    if (std::all_of(block.begin(), block.end(), [](char c) { return c == '\0'; })) return false;
    const auto size = octal(text_field(block, 124, 12));
    if (!has_right_sum(block) || !size) return fault();
    const char kind = block[156];
    if (kind == 'x') {
      std::string records;
      if (*size > kPaxMost) return fault();
      PIPIT_TRY(read_content(*size, records));
      if (!read_pax(records, path)) return fault();
      continue;
    }
    if (kind != '0' && kind != '\0') return fault();
    if (*size > most) return archive_fault("a file in the backup is larger than allowed");
    file.name = path;
    if (path.empty()) {
      const std::string_view folder = text_field(block, 345, 155);
      if (!folder.empty()) file.name.append(folder).append(1, '/');
      file.name += text_field(block, 0, 100);
    }
    PIPIT_TRY(read_content(*size, file.content));
    return true;
  }
}

}  // namespace pipit::js::archive

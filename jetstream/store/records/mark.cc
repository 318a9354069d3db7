#include "jetstream/store/records/mark.h"

#include "jetstream/store/records/record.h"

namespace pipit::js::store {
namespace {

constexpr uint32_t kMarkVersion = 1;
constexpr uint32_t kMarkMagic = 0x4b524d50;  // "PMRK"

uint64_t sum(std::string_view bytes) {
  return checksum(bytes_of(bytes).first(SyncMark::kSize - 8));
}

}  // namespace

std::string encode_mark(const SyncMark& mark) {
  std::string out(SyncMark::kSize, '\0');
  put(out.data(), kMarkMagic);
  put(out.data() + 4, kMarkVersion);
  put(out.data() + 8, mark.key);
  put(out.data() + 16, mark.number);
  put(out.data() + 20, mark.stream);
  put(out.data() + 24, mark.last_seq);
  put(out.data() + 32, sum(out));
  return out;
}

std::optional<SyncMark> decode_mark(std::string_view bytes) {
  if (bytes.size() != SyncMark::kSize || get<uint32_t>(bytes.data()) != kMarkMagic ||
      get<uint32_t>(bytes.data() + 4) != kMarkVersion ||
      get<uint64_t>(bytes.data() + 32) != sum(bytes))
    return {};
  return SyncMark{get<uint64_t>(bytes.data() + 8), get<uint32_t>(bytes.data() + 16),
                  get<uint32_t>(bytes.data() + 20), get<uint64_t>(bytes.data() + 24)};
}

std::optional<SyncMark> load_mark(Vfs& vfs, uint64_t key) {
  auto file = vfs.open(SyncMark::kName, Vfs::Mode::existing);
  if (!file) return {};
  std::string bytes(SyncMark::kSize, '\0');
  auto n = read_all(*file.value(), std::as_writable_bytes(std::span(bytes)), 0);
  if (!n) return {};
  const auto mark = decode_mark(std::string_view(bytes).substr(0, n.value()));
  return mark && mark->key == key ? mark : std::nullopt;
}

}  // namespace pipit::js::store

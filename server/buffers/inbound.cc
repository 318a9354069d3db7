#include "server/buffers/inbound.h"

#include <algorithm>
#include <cstring>

namespace pipit {

void ReadArea::prepare(size_t at_least) {
  constexpr size_t kStandard = net::SlabPool::kStandard;
  if (slab_) {
    begin_ = slab_.unique() ? 0 : end_;
    if (slab_.capacity() - begin_ >= std::max(at_least, kStandard / 2)) return;
  }
  slab_ = pool_.make(static_cast<uint32_t>(std::max(at_least, kStandard)));
  begin_ = end_ = 0;
}

void Inbound::restore(ReadArea& area) {
  current_ = &area;
  area.prepare(size_ + kMinRead);
  if (size_ > 0) std::memcpy(area.room().data(), tail_.get(), size_);
  tail_.reset();
}

std::span<std::byte> Inbound::alloc(ReadArea& area, size_t most) {
  if (large_) return {large_.bytes() + size_, large_.capacity() - size_};
  restore(area);
  const std::span<std::byte> room = area.room().subspan(size_);
  return room.first(std::min(room.size(), most));
}

std::string_view Inbound::filled(size_t n) {
  size_ += n;
  if (large_) return {reinterpret_cast<const char*>(large_.bytes()), size_};
  current_->use(size_);
  return {reinterpret_cast<const char*>(current_->room().data()), size_};
}

std::string_view Inbound::kept(ReadArea& area) {
  if (!large_) restore(area);
  return filled(0);
}

void Inbound::keep(std::string_view rest, size_t operation_size, ReadArea& area) {
  if (operation_size >= kLargeOperation && !rest.empty()) {
    const size_t needed = operation_size + kLookAhead;
    const bool in_place = large_ && rest.data() == reinterpret_cast<const char*>(large_.bytes()) &&
                          large_.capacity() >= needed;
    if (!in_place) {
      net::SlabRef own = area.pool().make(static_cast<uint32_t>(needed));
      std::memcpy(own.bytes(), rest.data(), rest.size());
      large_ = std::move(own);
    }
    size_ = rest.size();
    tail_.reset();
    current_ = nullptr;
    return;
  }
  std::unique_ptr<char[]> tail;
  if (!rest.empty()) {
    tail.reset(new char[rest.size()]);
    std::memcpy(tail.get(), rest.data(), rest.size());
  }
  tail_ = std::move(tail);
  size_ = rest.size();
  large_.reset();
  current_ = nullptr;
}

void Inbound::clear() {
  tail_.reset();
  large_.reset();
  size_ = 0;
  current_ = nullptr;
}

}  // namespace pipit

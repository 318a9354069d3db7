#include "jetstream/store/disk_reserve.h"

#include <algorithm>
#include <cerrno>

namespace pipit::js::store {
namespace {

constexpr const char *kReserveName = "reserve", *kRoomName = "room", *kSpareName = "spare";
// XFS wants 192 KiB free for each new file, whatever is in it, and a checkpoint is a new file.
constexpr uint64_t kReserveLeast = 192u << 10;
constexpr uint64_t kReserveShare = 32;  // of a segment
constexpr uint64_t kTightSegments = 4;  // fewer fit into what is free
constexpr uint64_t kRoomSegments = 64;  // the same: the disk may be full before long
constexpr uint64_t kRoomLeast = 256u << 10;
constexpr uint64_t kRoomShare = 32;  // of all segments

// XFS frees the space of a removed file later than that of one that is made shorter.
bool free_file(Vfs& vfs, const std::string& name) {
  if (auto file = vfs.open(name, Vfs::Mode::existing)) (void)file.value()->truncate(0);
  return vfs.remove(name).ok();
}

}  // namespace

bool DiskReserve::keep(const char* name, uint64_t size) {
  auto file = vfs_.open(name, Vfs::Mode::create);
  if (!file) return false;
  const auto before = file.value()->size();
  if (file.value()->allocate(size)) return true;
  if (before) (void)file.value()->truncate(before.value());  // it may have got a part of that
  return false;
}

uint64_t DiskReserve::reserve_bytes() const {
  return std::max(kReserveLeast, sizes_.segment() / kReserveShare) + 2 * sizes_.checkpoint();
}

void DiskReserve::shorten_to(const std::string& name, uint64_t size) {
  if (size_of_file(vfs_, name) <= size) return;
  if (auto file = vfs_.open(name, Vfs::Mode::existing)) (void)file.value()->truncate(size);
}

// Only at the start: later another thread may just be using these files.
void DiskReserve::shorten() {
  if (sizes_.segment() == sizes_.largest_segment || is_tight()) return;
  shorten_to(kReserveName, reserve_bytes());
  shorten_to(kRoomName, sizes_.segment());
}

void DiskReserve::replenish(bool at_start) {
  const auto free = vfs_.free_bytes();
  if (!free) return;
  // Allocating changes a file's times even if it has all its blocks. At the start it may be a copy that has none.
  const auto grow = [&](const char* name, uint64_t size) {
    if (at_start || size_of_file(vfs_, name) < size) keep(name, size);
  };
  if (free.value() > 8 * kReserveLeast)
    grow(kReserveName, std::clamp(free.value() / 8, kReserveLeast, reserve_bytes()));
  // A little larger than the segments that are begun from now on; see FileStore::next_capacity().
  const uint64_t room = std::min(sizes_.segment(), free.value() / 12);
  if (free.value() < kRoomSegments * sizes_.largest_segment && room >= kReserveLeast)
    grow(kRoomName, room);
}

bool DiskReserve::use() {
  if (!free_file(vfs_, kReserveName)) return false;
  reserve_used_ = true;
  return true;
}

// If less than the whole reserve is free, the next call adds to it.
void DiskReserve::restore() {
  const uint64_t wanted = reserve_bytes();
  for (uint64_t size = wanted; reserve_used_ && size >= kReserveLeast; size /= 2) {
    if (!keep(kReserveName, size)) continue;
    if (size == wanted) reserve_used_ = false;
    return;
  }
}

// A copy of what is left of any segment fits into it, and one of several small segments together.
void DiskReserve::plan_room(uint64_t largest, uint64_t total, uint64_t merged) {
  const uint64_t usual = std::max({largest, total / kRoomShare, kRoomLeast});
  room_wanted_ = std::max(merged, std::min(usual, sizes_.largest_segment));
}

uint64_t DiskReserve::room_bytes() const { return size_of_file(vfs_, kRoomName); }

bool DiskReserve::is_tight() const {
  const auto free = vfs_.free_bytes();
  return free && free.value() < kTightSegments * sizes_.largest_segment;
}

Result<std::shared_ptr<File>> DiskReserve::open_copy(const std::string& name, uint64_t size) {
  auto file = vfs_.open(name, Vfs::Mode::create);
  Result<void> allocated = file ? file.value()->allocate(size) : Result<void>(file.error());
  if (allocated || allocated.error().sys_errno != ENOSPC) return file;
  (void)vfs_.remove(name);
  if (!vfs_.rename(kRoomName, name)) return allocated.error();
  // XFS wants free space even to allocate what a file has already.
  if (size_of_file(vfs_, name) >= size) return vfs_.open(name, Vfs::Mode::existing);
  (void)vfs_.rename(name, kRoomName);
  return allocated.error();
}

Result<void> DiskReserve::finish_copy(File& file, uint64_t size) {
  const auto had = file.size();
  PIPIT_TRY(file.truncate(size));
  restore();
  if (had && had.value() > size && room_bytes() == 0) keep(kRoomName, had.value() - size);
  return {};
}

Result<void> DiskReserve::wipe() {
  if (auto removed = vfs_.remove(kSpareName); removed)
    PIPIT_TRY(vfs_.sync_names());
  else if (removed.error().sys_errno != ENOENT)
    return removed;
  if (is_room_wiped_) return {};
  auto room = vfs_.open(kRoomName, Vfs::Mode::existing);
  if (!room && room.error().sys_errno != ENOENT) return room.take_error();
  if (room) PIPIT_TRY(wipe_file(*room.value(), 0));
  is_room_wiped_ = true;
  return {};
}

void DiskReserve::recycle(const std::vector<std::string>& names) {
  const uint64_t wanted = room_wanted_;
  // A merged segment is larger than the `room` that replenish() makes.
  const bool lacks_room = wanted > sizes_.largest_segment && room_bytes() < wanted;
  if (!is_tight() && !lacks_room) {
    for (const std::string& name : names) {
      if (sizes_.has_limit) shorten_to(name, sizes_.segment());
      (void)vfs_.rename(name, kSpareName);
    }
    return;
  }
  std::string room;
  uint64_t most = size_of_file(vfs_, kRoomName);
  for (const std::string& name : names) {
    const uint64_t size = size_of_file(vfs_, name);
    if (size <= most || most >= wanted) {
      (void)free_file(vfs_, name);
      continue;
    }
    most = size;
    if (!room.empty()) (void)free_file(vfs_, room);
    room = name;
  }
  if (!room.empty()) (void)free_file(vfs_, kRoomName);
  const std::string kept = room.empty() ? std::string(kRoomName) : room;
  const auto cut = [&](uint64_t size) {
    if (size >= most) return;
    if (auto file = vfs_.open(kept, Vfs::Mode::existing)) (void)file.value()->truncate(size);
    most = size;
  };
  cut(wanted);
  restore();
  if (reserve_used_ && !room.empty()) {
    cut(most - std::min(most, reserve_bytes()));
    restore();
  }
  if (!room.empty() && vfs_.rename(room, kRoomName)) is_room_wiped_ = false;
  // Small files together make a large one. Some file systems only give their space back with the next sync.
  if (most >= wanted || !vfs_.sync_names()) return;
  for (uint64_t size = wanted; size > most && !keep(kRoomName, size);)
    size -= std::min(size, kRoomLeast / 2);
}

}  // namespace pipit::js::store

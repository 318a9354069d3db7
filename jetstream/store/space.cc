// How a FileStore gets room again on a full disk. Two files keep space for that:
//
//   reserve   for the segment and the checkpoint that end the life of deleted segments
//   room      for the copy of what is left of a segment, when a part of it was deleted
//
// Messages that are published never get any of it.
//
// A new segment is at most a sixteenth of the free space, and `room` grows to the size of merged segments, so a copy of
// any segment fits there. If a quota leaves less than the file system reports, segments shrink, down to 64 KiB. Under a
// limit, or while less than 128 MiB are free, each sealed segment is cut to its last record. A segment without messages
// is released by the next checkpoint, unless a snapshot reads it.
//
// On a full disk the store copies the remaining messages first from the neighbouring segments that free most space.
// Each copy uses `room`, which the old segments then replace.
#include <algorithm>
#include <cerrno>
#include <string>
#include <vector>

#include "jetstream/store/file_store.h"

namespace pipit::js::store {
namespace {

constexpr const char *kReserveName = "reserve", *kRoomName = "room";
// XFS wants 192 KiB free for each new file, whatever is in it, and a checkpoint is a new file.
constexpr uint64_t kReserveLeast = 192u << 10;
constexpr uint64_t kReserveShare = 32;  // of a segment
constexpr uint64_t kTightSegments = 4;  // fewer fit into what is free
constexpr uint64_t kRoomSegments = 64;  // the same: the disk may be full before long
constexpr uint64_t kRoomLeast = 256u << 10;
constexpr uint64_t kRoomShare = 32;  // of all segments

}  // namespace

bool FileStore::keep(const char* name, uint64_t size) {
  auto file = vfs_.open(name, Vfs::Mode::create);
  if (!file) return false;
  const auto before = file.value()->size();
  if (file.value()->allocate(size)) return true;
  if (before) (void)file.value()->truncate(before.value());  // it may have got a part of that
  return false;
}

uint64_t FileStore::reserve_bytes() const {
  return std::max(kReserveLeast, segment_bytes() / kReserveShare) +
         2 * checkpoint_bytes_.load(std::memory_order_relaxed);
}

void FileStore::shorten_to(const std::string& name, uint64_t size) {
  if (file_size(name) <= size) return;
  if (auto file = vfs_.open(name, Vfs::Mode::existing)) (void)file.value()->truncate(size);
}

// For a store that was written with larger segments. Only at the start: later another thread may just be using these files.
void FileStore::shorten_reserves() {
  if (segment_bytes() == options_.segment_bytes || is_tight()) return;
  shorten_to(kReserveName, reserve_bytes());
  shorten_to(kRoomName, segment_bytes());
}

void FileStore::keep_reserve(bool at_start) {
  const auto free = vfs_.free_bytes();
  if (!free) return;
  // Allocating changes a file's times even if it has all its blocks. At the start it may be a copy that has none.
  const auto grow = [&](const char* name, uint64_t size) {
    if (at_start || file_size(name) < size) keep(name, size);
  };
  if (free.value() > 8 * kReserveLeast)
    grow(kReserveName, std::clamp(free.value() / 8, kReserveLeast, reserve_bytes()));
  // A little larger than the segments that are begun from now on; see next_capacity().
  const uint64_t room = std::min(segment_bytes(), free.value() / 12);
  if (free.value() < kRoomSegments * options_.segment_bytes && room >= kReserveLeast)
    grow(kRoomName, room);
}

// XFS frees the space of a removed file later than that of one that is made shorter.
bool FileStore::free_file(const std::string& name) {
  if (auto file = vfs_.open(name, Vfs::Mode::existing)) (void)file.value()->truncate(0);
  return vfs_.remove(name).ok();
}

bool FileStore::use_reserve() {
  if (!free_file(kReserveName)) return false;
  reserve_used_ = true;
  return true;
}

// Right after something has become free, before a publisher takes it. If that is less than the whole reserve, the next call
// adds to it.
void FileStore::restore_reserve() {
  const uint64_t wanted = reserve_bytes();
  for (uint64_t size = wanted; reserve_used_ && size >= kReserveLeast; size /= 2) {
    if (!keep(kReserveName, size)) continue;
    if (size == wanted) reserve_used_ = false;
    return;
  }
}

// With the lock. A copy of what is left of any segment fits into it, and one of several small segments together.
uint64_t FileStore::room_bytes() const {
  uint64_t largest = 0, total = 0, merged = 0;
  for (const auto& segment : state_.segments) {
    largest = std::max(largest, segment->end);
    total += segment->end;
    if (segment->sorted) merged = std::max(merged, segment->end);
  }
  return std::max(merged, std::clamp(std::max(largest, total / kRoomShare), kRoomLeast,
                                     options_.segment_bytes));
}

bool FileStore::is_tight() {
  const auto free = vfs_.free_bytes();
  return free && free.value() < kTightSegments * options_.segment_bytes;
}

uint64_t FileStore::file_size(const std::string& name) {
  auto file = vfs_.open(name, Vfs::Mode::existing);
  const auto size = file ? file.value()->size() : Result<uint64_t>(uint64_t{0});
  return size ? size.value() : 0;
}

// For a copy that makes room: `room` itself, if there is no other.
Result<std::shared_ptr<File>> FileStore::open_copy(const std::string& name, uint64_t size) {
  auto file = vfs_.open(name, Vfs::Mode::create);
  Result<void> allocated = file ? file.value()->allocate(size) : Result<void>(file.error());
  if (allocated || allocated.error().sys_errno != ENOSPC) return file;
  (void)vfs_.remove(name);
  if (!vfs_.rename(kRoomName, name)) return allocated.error();
  // XFS wants free space even to allocate what a file has already.
  if (file_size(name) >= size) return vfs_.open(name, Vfs::Mode::existing);
  (void)vfs_.rename(name, kRoomName);
  return allocated.error();
}

// Files that nothing needs any more. One is kept to be written over, or as `room` if that is too small; a failure here costs
// space until the next start.
void FileStore::recycle(const std::vector<std::string>& names) {
  // A merged segment is larger than the `room` that keep_reserve() makes.
  const bool lacks_room =
      room_wanted_ > options_.segment_bytes && file_size(kRoomName) < room_wanted_;
  if (!is_tight() && !lacks_room) {
    for (const std::string& name : names) {
      if (options_.disk_limit != nullptr) shorten_to(name, segment_bytes());
      (void)vfs_.rename(name, "spare");
    }
    return;
  }
  const uint64_t wanted = room_wanted_;
  std::string room;
  uint64_t most = file_size(kRoomName);
  for (const std::string& name : names) {
    const uint64_t size = file_size(name);
    if (size <= most || most >= wanted) {
      (void)free_file(name);
      continue;
    }
    most = size;
    if (!room.empty()) (void)free_file(room);
    room = name;
  }
  if (!room.empty()) (void)free_file(kRoomName);
  const std::string kept = room.empty() ? std::string(kRoomName) : room;
  const auto shorten = [&](uint64_t size) {
    if (size >= most) return;
    if (auto file = vfs_.open(kept, Vfs::Mode::existing)) (void)file.value()->truncate(size);
    most = size;
  };
  shorten(wanted);
  restore_reserve();
  if (reserve_used_ && !room.empty()) {
    shorten(most - std::min(most, reserve_bytes()));
    restore_reserve();
  }
  if (!room.empty()) (void)vfs_.rename(room, kRoomName);
  // Small files together make a large one. Some file systems only give their space back with the next sync.
  if (most >= wanted || !vfs_.sync_names()) return;
  for (uint64_t size = wanted; size > most && !keep(kRoomName, size);)
    size -= std::min(size, kRoomLeast / 2);
}

}  // namespace pipit::js::store

// PosixVfs: a directory of the real file system, and the clocks of the real world. Plain pread,
// pwrite and fdatasync on the caller's thread.
#pragma once
#include <optional>
#include <utility>

#include "jetstream/store/vfs.h"

namespace pipit::js::store {

// Creates the missing directories of a path. If root calls it, each new directory gets the owner of its parent.
Result<void> make_directories(const std::string& path);

// From the system's source of entropy.
uint64_t system_random();

class PosixVfs final : public Vfs {
 public:
  // Makes the directory if need be and locks it: a second process, on this host or, where the file
  // system is shared and has locks, on another, is refused, and so is a second PosixVfs. Files that
  // root creates in the directory get the owner of the directory.
  static Result<std::unique_ptr<PosixVfs>> open_directory(const std::string& path);
  // Takes no lock and makes nothing, so another process may be using the directory. Only for reading.
  static Result<std::unique_ptr<PosixVfs>> open_unlocked(const std::string& path);
  ~PosixVfs() override;
  PosixVfs(const PosixVfs&) = delete;
  PosixVfs& operator=(const PosixVfs&) = delete;

  // What the file system cannot do for the store, in words for whoever runs it.
  const std::vector<std::string>& warnings() const { return warnings_; }

  Result<std::shared_ptr<File>> open(std::string_view name, Mode mode) override;
  Result<void> rename(std::string_view from, std::string_view to) override;
  Result<void> remove(std::string_view name) override;
  Result<std::vector<std::string>> list() override;
  Result<void> sync_names() override;
  Result<uint64_t> free_bytes() override;
  Result<void> check_place(std::span<const std::string> files) override;
  uint64_t random() override { return system_random(); }
  uint64_t boot() override;

 private:
  explicit PosixVfs(int directory) : directory_(directory) {}
  Result<void> lock(const std::string& path);
  void remember_place(const std::string& path);
  bool is_same_folder();

  const int directory_;  // locked, as is the file `lock_` in it
  int lock_ = -1;
  std::string place_;  // its absolute path; empty: check_place() cannot check this file system
  // What the file system said of `place_` when that was last found to be `directory_`.
  std::optional<std::pair<uint64_t, uint64_t>> place_id_;  // device and inode
  std::vector<std::string> warnings_;
};

class PosixClock final : public Clock {
 public:
  int64_t wall_ns() override;
  int64_t monotonic_ns() override;
};

}  // namespace pipit::js::store

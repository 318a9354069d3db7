// The calls of PosixVfs that differ between systems: linux.cc and portable.cc each define them. They take descriptors.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

namespace pipit::js::store {

// These return 0, or errno. After a sync the data survives a power cut.
int sync_file_data(int file);
int sync_folder_names(int folder);
// As posix_fallocate() from offset 0.
int allocate_blocks(int file, uint64_t size);

// Reads only what is in the kernel's cache. Returns the number of bytes, or a negative errno. -EAGAIN: it would wait for
// the disk, or the system cannot say.
ptrdiff_t read_cached(int file, std::span<std::byte> into, uint64_t offset);

// True if the environment says that a system call filter allows quota calls. Call it once, at the start.
bool filter_allows_quotas();

// The bytes that quotas leave to this user and group; UINT64_MAX if there are none, or the system does not tell.
// Linux is not asked under a system call filter that might kill the process.
uint64_t left_of_quotas(int folder, bool is_allowed_by_filter);

// Returns an id that changes with each boot, or an empty string if it is unknown.
std::string boot_id();

}  // namespace pipit::js::store

// Resource usage and limits of this process. Any thread. A value that the system does not report is
// 0.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace pipit::net {

// Call it when libuv has made a loop. On Windows it undoes what libuv does to the program's crash reports, and keeps the DLL
// loaded, because libuv's callbacks and threads that look up a name outlive a server.
void protect_host_program();

// Opens the null device as each of the descriptors 0 to 2 that the program has closed. Otherwise a file of the store or a socket
// would get that number, and with it the program's output; libuv aborts when it closes one.
void reserve_standard_descriptors();
// Call it before libuv makes a loop, which aborts or leaks if descriptors run out halfway. 0, or a negative errno.
int check_descriptors_for_loop();

int process_id();
// In UTF-8 on Windows, too. Nothing: it is not set.
std::optional<std::string> environment_variable(const std::string& name);
// Whether /proc, if it exists, is the kernel's. On Windows any user may make such a folder.
bool can_trust_proc();
// CPU time of the process so far.
int64_t used_cpu_ns();
int64_t resident_bytes();
uint64_t physical_memory_bytes();
// The CPUs on which the process may run; at least 1.
uint32_t allowed_cpus();

uint64_t open_files_limit();
// How many of `count` descriptors from `first` on are open. `count` is at most open_files_limit() and this:
inline constexpr size_t kMaxCountedDescriptors = 512;
size_t count_open_descriptors(int first, size_t count);

}  // namespace pipit::net

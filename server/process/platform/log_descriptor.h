// The descriptor that a log writes to: a file, a pipe, a terminal or a socket. The calls may block.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

namespace pipit {

// Opens or creates `path` to append to it. Returns a descriptor, or a negative errno. A named pipe may have no reader yet:
// `wait` for one, or it is an error.
int open_log_file(const std::string& path, bool wait);
// Returns how many bytes were written; fewer than all after an error.
size_t write_log(int fd, std::string_view bytes);
void close_log(int fd);

// Whether descriptor 2 leads to systemd's journal or to the event log of Windows. Then each line has to begin with its
// severity, as in "<3>".
bool stderr_is_system_log();

}  // namespace pipit

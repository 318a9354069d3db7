// Crash reports of the binary. On a fatal signal or SIGQUIT, it writes its version, its build id, the signal, the thread's name
// and the stack to standard error and to its log file. A report contains code addresses, and no data of the process. The process
// then dies by the same signal, so core dumps still work. On Linux, SIGQUIT reports all threads.
//
// On Windows these functions do nothing.
#pragma once
#include <string_view>

namespace pipit {

// Call it once, before any thread starts. It leaves the handlers of a sanitizer in place.
void report_crashes(std::string_view version);
// Lets the calling thread report an overflow of its own stack. The memory is never freed, so use it on long-lived threads.
void reserve_crash_stack();

// [any thread] Reports also go to the descriptor that was added last, until it is removed.
void add_crash_log(int fd);
void remove_crash_log(int fd);

}  // namespace pipit

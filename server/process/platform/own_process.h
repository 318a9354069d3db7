// Settings of the whole process, which a library must not touch. Call them on the main thread, unless one says otherwise.
#pragma once
#include <cstdint>

namespace pipit {

// Opens /dev/null for stdin, stdout or stderr if it is closed. Else a socket would get that descriptor, and the log.
void open_standard_streams();
// To the hard limit.
void raise_descriptor_limit();
// A write to a pipe without a reader fails, and does not end the process.
void ignore_broken_pipes();
// Sets how much free memory malloc keeps. `memory_limit`: bytes; 0: none.
void tune_allocator(uint64_t memory_limit);
// [any thread] Returns the free memory of malloc to the system.
void return_free_memory();
// [any thread] The size of a page of memory.
int64_t page_bytes();

}  // namespace pipit

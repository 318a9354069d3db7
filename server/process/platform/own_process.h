// Settings of the whole process, which a library must not touch. Call them on the main thread, unless one says otherwise.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit {

// Opens /dev/null for stdin, stdout or stderr if it is closed. Else a socket would get that descriptor, and the log.
// On Windows it also makes the console show UTF-8.
void open_standard_streams();
// [any thread] `path` without its folder, and on Windows without ".exe".
std::string program_name(std::string_view path);
// Raises the limit of open files to the hard limit.
void raise_descriptor_limit();
// Makes a write to a pipe without a reader fail instead of ending the process.
void ignore_broken_pipes();
// Sets how much free memory malloc keeps. `memory_limit`: bytes; 0: none.
void tune_allocator(uint64_t memory_limit);
// [any thread] Returns the free memory of malloc to the system.
void return_free_memory();
// Also returns the free end of the calling thread's heap, which return_free_memory() cannot reach.
// Only without a memory limit: with one, malloc maps this call's 6 MB apart from the heap, and nothing shrinks.
void shrink_heap_of_thread();
// [any thread] The resident memory that belongs to no file. 0: not known, as on all systems but Linux, or without a free
// descriptor.
int64_t anonymous_bytes();

}  // namespace pipit

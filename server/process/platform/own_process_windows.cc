#include <fcntl.h>
#include <io.h>
#include <windows.h>
// It needs the types of windows.h.
#include <psapi.h>

#include <cstdio>

#include "protocol/ascii.h"
#include "server/process/platform/own_process.h"

namespace pipit {
namespace {

// Switches the console to UTF-8, and restores it for the shell afterwards.
class Utf8Console {
 public:
  Utf8Console()
      : code_page_(GetConsoleOutputCP()), has_mode_(GetConsoleMode(errors_, &mode_) != 0) {
    SetConsoleOutputCP(CP_UTF8);
    if (has_mode_) SetConsoleMode(errors_, mode_ | ENABLE_VIRTUAL_TERMINAL_PROCESSING);  // colours
  }
  ~Utf8Console() {
    std::fflush(stdout);
    SetConsoleOutputCP(code_page_);
    if (has_mode_) SetConsoleMode(errors_, mode_);
  }
  Utf8Console(const Utf8Console&) = delete;

 private:
  const HANDLE errors_ = GetStdHandle(STD_ERROR_HANDLE);
  const UINT code_page_;
  DWORD mode_ = 0;
  const bool has_mode_;
};

}  // namespace

// The C library keeps the descriptors 0 to 2 even in a service, which has no streams. Lines end with "\n" alone, as those of nats-server do.
void open_standard_streams() {
  for (std::FILE* const stream : {stdout, stderr})
    if (_fileno(stream) >= 0) _setmode(_fileno(stream), _O_BINARY);
  std::setvbuf(stderr, nullptr, _IONBF, 0);  // the C library buffers it if it is a pipe
  static const Utf8Console console;
}

std::string program_name(std::string_view path) {
  path.remove_prefix(path.find_last_of("/\\:") + 1);
  if (proto::lowered(path).ends_with(".exe")) path.remove_suffix(4);
  return std::string(path);
}

// Windows has no such limit, no SIGPIPE, and no settings of its heap.
void raise_descriptor_limit() {}
void ignore_broken_pipes() {}
void tune_allocator(uint64_t) {}
void shrink_heap_of_thread() {}

void return_free_memory() { HeapCompact(GetProcessHeap(), 0); }

int64_t anonymous_bytes() {
  PROCESS_MEMORY_COUNTERS counts{};
  if (!K32GetProcessMemoryInfo(GetCurrentProcess(), &counts, sizeof counts)) return 0;
  return static_cast<int64_t>(counts.PagefileUsage);  // all private memory that is committed
}

}  // namespace pipit

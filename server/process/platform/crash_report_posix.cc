// The handlers allocate nothing, because the heap may be locked or corrupt. The compiler's runtime unwinds the stack.
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>
#include <unwind.h>
#ifdef __linux__
#include <dirent.h>
#include <link.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#else
#include <dlfcn.h>
#endif

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>
#include <utility>

#include "server/process/platform/crash_report.h"
#include "server/process/platform/log_descriptor.h"

namespace pipit {
namespace {

constexpr auto kFatalSignals =
    std::to_array<std::pair<int, std::string_view>>({{SIGSEGV, "SIGSEGV"},
                                                     {SIGBUS, "SIGBUS"},
                                                     {SIGFPE, "SIGFPE"},
                                                     {SIGILL, "SIGILL"},
                                                     {SIGTRAP, "SIGTRAP"},
                                                     {SIGABRT, "SIGABRT"},
                                                     {SIGSYS, "SIGSYS"},
                                                     {SIGQUIT, "SIGQUIT"}});
constexpr unsigned kMaxFrames = 64;
constexpr unsigned kReportSeconds = 10;  // a full pipe must not keep the process alive

std::atomic<int> crash_log{-1};
std::atomic<int> fatal_signal{0};

// One line of a report. It drops what does not fit.
class ReportLine {
 public:
  ReportLine& add(std::string_view text) {
    size_ += text.copy(bytes_.data() + size_, bytes_.size() - 1 - size_);
    return *this;
  }
  ReportLine& add(uintptr_t number, int base) {
    std::array<char, 24> digits{};
    std::to_chars(digits.data(), &digits.back(), number, base);
    return add(digits.data());
  }
  void write() {
    bytes_[size_] = '\n';
    write_log(STDERR_FILENO, {bytes_.data(), size_ + 1});
    if (const int fd = crash_log.load(); fd >= 0) write_log(fd, {bytes_.data(), size_ + 1});
  }

 private:
  std::array<char, 256> bytes_{};
  size_t size_ = 0;
};

ReportLine version_line;

// An address as a symbolizer needs it: relative to where its file was loaded.
struct CodePlace {
  uintptr_t offset;
  const char* file = "?";
};

void set_handler(int number, void (*handler)(int)) {
  struct sigaction action{};
  action.sa_handler = handler;
  action.sa_flags = SA_ONSTACK | SA_RESTART;
  sigaction(number, &action, nullptr);
}

void unblock_signal(int number) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
}

void write_own_stack();

#ifdef __linux__
CodePlace locate_code(uintptr_t address) {
  CodePlace place{address};
  const auto search = [](dl_phdr_info* file, size_t, void* context) {
    auto& found = *static_cast<CodePlace*>(context);
    const uintptr_t offset = found.offset - file->dlpi_addr;
    for (const auto& segment : std::span(file->dlpi_phdr, file->dlpi_phnum)) {
      if (segment.p_type != PT_LOAD || offset - segment.p_vaddr >= segment.p_memsz) continue;
      found = {offset, file->dlpi_name[0] == '\0' ? "pipit" : file->dlpi_name};
      return 1;
    }
    return 0;
  };
  dl_iterate_phdr(search, &place);
  return place;
}

std::string_view build_id_in(std::string_view notes) {
  const auto padded = [](size_t size) { return (size + 3) / 4 * 4; };
  for (ElfW(Nhdr) note{}; notes.size() >= sizeof note;) {
    std::memcpy(&note, notes.data(), sizeof note);
    notes.remove_prefix(std::min(sizeof note + padded(note.n_namesz), notes.size()));
    if (note.n_type == NT_GNU_BUILD_ID) return notes.substr(0, note.n_descsz);
    notes.remove_prefix(std::min(padded(note.n_descsz), notes.size()));
  }
  return {};
}

std::string_view own_build_id() {
  std::string_view id;
  const auto search = [](dl_phdr_info* file, size_t, void* context) {
    auto& found = *static_cast<std::string_view*>(context);
    for (const auto& segment : std::span(file->dlpi_phdr, file->dlpi_phnum)) {
      // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives addresses as numbers.
      const auto* const bytes = reinterpret_cast<const char*>(file->dlpi_addr + segment.p_vaddr);
      if (segment.p_type == PT_NOTE && found.empty()) found = build_id_in({bytes, segment.p_memsz});
    }
    return 1;  // the first file is the program
  };
  dl_iterate_phdr(search, &id);
  return id;
}

void read_thread_name(std::span<char> name) { prctl(PR_GET_NAME, name.data()); }

std::atomic<long> answered_thread{0};

void on_stack_request(int) {
  const int error = errno;
  write_own_stack();
  answered_thread = syscall(SYS_gettid);
  errno = error;
}

// No thread of Pipit blocks SIGPROF.
void request_stack(long thread) {
  if (syscall(SYS_tgkill, getpid(), thread, SIGPROF) != 0) return;
  for (int waited_ms = 0; answered_thread != thread && waited_ms < 1000; ++waited_ms)
    poll(nullptr, 0, 1);
  if (answered_thread != thread)
    ReportLine()
        .add("thread ")
        .add(static_cast<uintptr_t>(thread), 10)
        .add(" does not respond; it may wait in the kernel")
        .write();
}

void write_other_stacks() {
  set_handler(SIGPROF, on_stack_request);
  const int folder = open("/proc/self/task", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  static_assert(offsetof(dirent, d_name) == 19, "dirent has the layout of getdents64");
  alignas(dirent) std::array<char, 2048> entries{};
  for (long size = 0; (size = syscall(SYS_getdents64, folder, entries.data(), entries.size())) > 0;)
    for (long at = 0; at < size;) {
      const auto* const entry = reinterpret_cast<const dirent*>(entries.data() + at);
      at += entry->d_reclen;
      long thread = 0;
      std::from_chars(entry->d_name, entry->d_name + std::strlen(entry->d_name), thread);
      if (thread != 0 && thread != syscall(SYS_gettid)) request_stack(thread);
    }
}
#else
CodePlace locate_code(uintptr_t address) {
  Dl_info file{};
  if (dladdr(reinterpret_cast<void*>(address), &file) == 0) return {address};
  return {address - reinterpret_cast<uintptr_t>(file.dli_fbase), file.dli_fname};
}
std::string_view own_build_id() { return {}; }
void read_thread_name(std::span<char> name) {
  pthread_getname_np(pthread_self(), name.data(), name.size());
}
void write_other_stacks() {}
#endif

_Unwind_Reason_Code write_frame(_Unwind_Context* frame, void* context) {
  unsigned& depth = *static_cast<unsigned*>(context);
  int is_interrupted = 0;
#ifdef __arm__
  const uintptr_t address = _Unwind_GetIP(frame);
#else
  const uintptr_t address = _Unwind_GetIPInfo(frame, &is_interrupted);
#endif
  if (address == 0) return _URC_END_OF_STACK;
  // A return address may already belong to the next function.
  const CodePlace place = locate_code(is_interrupted != 0 ? address : address - 1);
  ReportLine()
      .add("  #")
      .add(depth, 10)
      .add(" 0x")
      .add(place.offset, 16)
      .add(" ")
      .add(place.file)
      .write();
  return ++depth < kMaxFrames ? _URC_NO_REASON : _URC_END_OF_STACK;
}

void write_own_stack() {
  std::array<char, 64> name{};
  read_thread_name(name);
  ReportLine().add("thread ").add(name.data()).add(":").write();
  unsigned depth = 0;
  _Unwind_Backtrace(write_frame, &depth);
}

void die_by_fatal_signal(int) {
  const int number = fatal_signal;
  set_handler(number, SIG_DFL);
  unblock_signal(number);
  raise(number);
  // The first process of a container cannot signal itself, but the kernel still ends it for a fault, with a core dump.
  for (const auto& each : kFatalSignals) set_handler(each.first, SIG_DFL);
  if (number != SIGQUIT) __builtin_trap();
  _exit(128 + number);
}

void on_fatal_signal(int number) {
  // Only the first signal writes a report, whose end or alarm terminates the process.
  if (int none = 0; !fatal_signal.compare_exchange_strong(none, number))
    while (true) pause();
  set_handler(SIGALRM, die_by_fatal_signal);
  unblock_signal(SIGALRM);
  alarm(kReportSeconds);
  for (const auto& [known, name] : kFatalSignals)
    if (known == number) ReportLine().add("Pipit crash report: ").add(name).write();
  version_line.write();
  write_own_stack();
  if (number == SIGQUIT) write_other_stacks();
  ReportLine().add("End of the crash report. See Troubleshooting in docs/OPERATING.md.").write();
  die_by_fatal_signal(number);
}

}  // namespace

void report_crashes(std::string_view version) {
  const std::string_view id = own_build_id();
  version_line.add("version ").add(version).add(id.empty() ? ", no build id" : ", build id ");
  for (const char each : id) {
    const auto byte = static_cast<unsigned char>(each);
    version_line.add(byte / 16U, 16).add(byte % 16U, 16);
  }
  reserve_crash_stack();
  for (const auto& each : kFatalSignals) {
    struct sigaction before{};
    sigaction(each.first, nullptr, &before);
    if (before.sa_handler == SIG_DFL || before.sa_handler == SIG_IGN)
      set_handler(each.first, on_fatal_signal);
  }
}

void reserve_crash_stack() {
  stack_t stack{};
  if (sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0) return;
  stack.ss_flags = 0;
  stack.ss_size = size_t{128} * 1024;
  stack.ss_sp = mmap(nullptr, stack.ss_size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANON, -1, 0);
  if (stack.ss_sp != MAP_FAILED) sigaltstack(&stack, nullptr);
}

void add_crash_log(int fd) { crash_log = fd; }

void remove_crash_log(int fd) { crash_log.compare_exchange_strong(fd, -1); }

}  // namespace pipit

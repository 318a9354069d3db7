// LogOutput: where log lines go: stderr, a file that rotates, or syslog (platform/syslog.h), and how they look.
//
//   [pid] 2026/01/02 15:04:05.000000 [INF] text
//
// or as an object of JSON a line. Where stderr leads to systemd's journal, each line begins with its
// severity, "<3>", which the journal takes out: so `journalctl -p err` finds errors.
//
// One thread at a time. A write may block for as long as a disk or the reader of a pipe likes:
// LogFile calls it where nobody waits.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "pipit/options.h"
#include "pipit/result.h"

namespace pipit {

// Reports an event before the log exists: writes "program: text" to stderr, with a severity for the
// journal.
void print_before_log(LogLevel level, const std::string& program, const std::string& text);

class LogOutput {
 public:
  struct Settings {
    std::string path;  // empty: stderr
    bool time = true, utc = false;
    int64_t size_limit = 0;  // 0: never rotate
    int64_t max_files = 0;   // 0: keep all; counts the live file too
    // Applies only if `path` is empty.
    bool syslog = false;
    std::string remote_syslog;  // replaces the local syslog; see open_syslog()
    bool json = false;          // ignored for syslog, which has its own format
    bool to_syslog() const { return path.empty() && (syslog || !remote_syslog.empty()); }
    bool operator==(const Settings&) const = default;
  };

  // Returns the descriptor, which is 2 for stderr. A named pipe without a reader is an error,
  // unless `wait` is set.
  static Result<int> open(const Settings& settings, bool wait);
  // Takes ownership of `fd`, which comes from open().
  LogOutput(Settings settings, int fd);
  ~LogOutput();
  LogOutput(const LogOutput&) = delete;

  // Uses one write(). Returns false if the line was not written completely.
  bool write(int64_t when_ns, LogLevel level, std::string_view text);

 private:
  bool put(std::string_view line);
  std::string format(int64_t when_ns, LogLevel level, std::string_view text) const;
  std::string format_text(int64_t when_ns, LogLevel level, std::string_view text) const;
  bool bears_name() const;
  void rotate();
  void drop_old() const;

  const Settings settings_;
  int fd_;
  int64_t size_ = 0;
  bool colour_ = false;
  bool to_journal_ = false;
  bool torn_ = false;  // the last line was written only partly
};

}  // namespace pipit

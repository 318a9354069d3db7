#include "server/process/log_output.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <utility>
#include <vector>

#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/process/syslog.h"

namespace pipit {
namespace {

const char* label(LogLevel level, bool colour) {
  switch (level) {
    case LogLevel::fatal:
      return colour ? "[\033[31mFTL\033[0m] " : "[FTL] ";
    case LogLevel::error:
      return colour ? "[\033[31mERR\033[0m] " : "[ERR] ";
    case LogLevel::warning:
      return colour ? "[\033[0;93mWRN\033[0m] " : "[WRN] ";
    case LogLevel::info:
      return colour ? "[\033[32mINF\033[0m] " : "[INF] ";
    case LogLevel::debug:
      return colour ? "[\033[36mDBG\033[0m] " : "[DBG] ";
    case LogLevel::trace:
      return colour ? "[\033[33mTRC\033[0m] " : "[TRC] ";
  }
  return "";
}

const char* name_of_level(LogLevel level) {
  constexpr const char* kNames[] = {"fatal", "error", "warning", "info", "debug", "trace"};
  return kNames[static_cast<size_t>(level)];
}

std::string json_line(const timespec& when, LogLevel level, std::string_view text) {
  std::string line;
  proto::JsonWriter json(line);
  json.begin_object();
  json.field("time", proto::format_unix_ns(when.tv_sec * kNsPerSecond + when.tv_nsec));
  json.field("level", name_of_level(level)).field("pid", getpid()).field("message", text);
  json.end_object();
  return line;
}

// systemd says by this variable which file is its journal.
bool is_journal(int fd) {
  const char* const journal = getenv("JOURNAL_STREAM");
  struct stat info;
  return journal != nullptr && fstat(fd, &info) == 0 &&
         std::to_string(info.st_dev) + ":" + std::to_string(info.st_ino) == journal;
}

std::string journal_prefix(LogLevel level) {
  return "<" + std::to_string(syslog_severity(level)) + ">";
}

}  // namespace

void print_before_log(LogLevel level, const std::string& program, const std::string& text) {
  const std::string prefix = is_journal(2) ? journal_prefix(level) : "";
  std::fprintf(stderr, "%s%s: %s\n", prefix.c_str(), program.c_str(), text.c_str());
}

LogOutput::LogOutput(Settings settings, int fd) : settings_(std::move(settings)), fd_(fd) {
  struct stat info;
  if (!settings_.path.empty() && fstat(fd_, &info) == 0) size_ = info.st_size;
  colour_ = fd_ == 2 && isatty(fd_) == 1;
  to_journal_ = fd_ == 2 && is_journal(fd_);
}

LogOutput::~LogOutput() {
  if (fd_ > 2) ::close(fd_);
}

Result<int> LogOutput::open(const Settings& settings, bool wait) {
  if (settings.to_syslog()) return open_syslog(settings.remote_syslog);
  const std::string& path = settings.path;
  if (path.empty()) return 2;
  const int flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | (wait ? 0 : O_NONBLOCK);
  const int fd = ::open(path.c_str(), flags, 0640);
  if (fd >= 0) {
    if (!wait) fcntl(fd, F_SETFL, O_APPEND);
    return fd;
  }
  return Error{Errc::io, errno, "open",
               "error opening logfile: " + path + ": " + std::strerror(errno)};
}

std::string LogOutput::format(const timespec& when, LogLevel level, std::string_view text) const {
  if (settings_.to_syslog())
    return syslog_line(when, level, text, !settings_.remote_syslog.empty());
  std::string line(torn_ ? "\n" : "");
  if (to_journal_) line += journal_prefix(level);
  line += settings_.json ? json_line(when, level, text) : format_text(when, level, text);
  line += '\n';
  return line;
}

std::string LogOutput::format_text(const timespec& when, LogLevel level,
                                   std::string_view text) const {
  char head[96];
  size_t n = static_cast<size_t>(std::snprintf(head, sizeof head, "[%d] ", getpid()));
  if (settings_.time) {
    tm parts;
    if (settings_.utc)
      gmtime_r(&when.tv_sec, &parts);
    else
      localtime_r(&when.tv_sec, &parts);
    n += strftime(head + n, sizeof head - n, "%Y/%m/%d %H:%M:%S", &parts);
    n += static_cast<size_t>(
        std::snprintf(head + n, sizeof head - n, ".%06ld ", when.tv_nsec / 1000));
  }
  std::string line(head, n);
  line += label(level, colour_);
  line += text;
  return line;
}

bool LogOutput::write(const timespec& when, LogLevel level, std::string_view text) {
  const std::string line = format(when, level, text);
  if (settings_.size_limit > 0 && fd_ > 2 &&
      size_ + static_cast<int64_t>(line.size()) > settings_.size_limit)
    rotate();
  if (put(line)) return true;
  if (!settings_.to_syslog()) return false;
  // It was started anew since: another try, on a new connection.
  const auto opened = open(settings_, false);
  if (!opened.ok()) return false;
  ::close(std::exchange(fd_, opened.value()));
  return put(line);
}

bool LogOutput::put(std::string_view line) {
  size_t done = 0;
  while (done < line.size()) {
    const ssize_t n = ::write(fd_, line.data() + done, line.size() - done);
    if (n > 0) {
      done += static_cast<size_t>(n);
    } else if (n < 0 && errno == EAGAIN) {
      // Somebody who shares stderr with us made it non-blocking.
      pollfd room{fd_, POLLOUT, 0};
      poll(&room, 1, -1);
    } else if (n == 0 || errno != EINTR) {
      break;
    }
  }
  size_ += static_cast<int64_t>(done);
  if (done > 0) torn_ = done < line.size();
  return done == line.size();
}

// Not once it was opened anew: what bears the name now is somebody else's.
bool LogOutput::bears_name() const {
  struct stat own, named;
  return fstat(fd_, &own) != 0 || stat(settings_.path.c_str(), &named) != 0 ||
         (own.st_dev == named.st_dev && own.st_ino == named.st_ino);
}

void LogOutput::rotate() {
  if (!bears_name()) return;
  timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  tm parts;
  localtime_r(&now.tv_sec, &parts);
  char stamp[64];
  const size_t n = strftime(stamp, sizeof stamp, ".%Y.%m.%d.%H.%M.%S", &parts);
  std::snprintf(stamp + n, sizeof stamp - n, ".%09ld", now.tv_nsec);
  ::rename(settings_.path.c_str(), (settings_.path + stamp).c_str());
  // If the new file cannot be opened, lines go on into the renamed one.
  const auto opened = open(settings_, false);
  if (!opened.ok()) return;
  ::close(std::exchange(fd_, opened.value()));
  size_ = 0;
  torn_ = false;
  drop_old();
}

void LogOutput::drop_old() const {
  if (settings_.max_files <= 0) return;
  namespace fs = std::filesystem;
  const fs::path live(settings_.path);
  const std::string prefix = live.filename().string() + ".";
  const fs::path folder = live.parent_path().empty() ? fs::path(".") : live.parent_path();
  std::vector<std::string> old;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(folder, error)) {
    const std::string name = entry.path().filename().string();
    // Only what rotate() names: digits and dots behind the prefix.
    if (name.starts_with(prefix) && name.size() == prefix.size() + 29 &&
        name.find_first_not_of("0123456789.", prefix.size()) == std::string::npos)
      old.push_back(entry.path().string());
  }
  std::sort(old.begin(), old.end());
  const auto keep = static_cast<size_t>(settings_.max_files - 1);
  for (size_t i = 0; i + keep < old.size(); ++i) ::unlink(old[i].c_str());
}

}  // namespace pipit

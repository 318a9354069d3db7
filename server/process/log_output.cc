#include "server/process/log_output.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/files/file_path.h"
#include "server/process/platform/log_descriptor.h"
#include "server/process/platform/syslog.h"
#include "transport/platform/clock.h"
#include "transport/platform/file.h"
#include "transport/platform/process.h"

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

// Returns a dot and the first `digits` fractional digits of the second.
std::string fraction_text(int64_t unix_ns, size_t digits) {
  return '.' + std::to_string(kNsPerSecond + unix_ns % kNsPerSecond).substr(1, digits);
}

std::string json_line(int64_t when_ns, LogLevel level, std::string_view text) {
  std::string line;
  proto::JsonWriter json(line);
  json.begin_object();
  json.field("time", proto::format_unix_ns(when_ns));
  json.field("level", name_of_level(level)).field("pid", net::process_id()).field("message", text);
  json.end_object();
  return line;
}

std::string journal_prefix(LogLevel level) {
  return "<" + std::to_string(syslog_severity(level)) + ">";
}

}  // namespace

void print_before_log(LogLevel level, const std::string& program, const std::string& text) {
  const std::string prefix = stderr_is_system_log() ? journal_prefix(level) : "";
  write_log(2, prefix + program + ": " + text + '\n');
}

LogOutput::LogOutput(Settings settings, int fd) : settings_(std::move(settings)), fd_(fd) {
  if (const auto file = settings_.path.empty() ? std::nullopt : net::file_status(fd_))
    size_ = static_cast<int64_t>(file->size);
  colour_ = fd_ == 2 && net::is_terminal(fd_);
  to_journal_ = fd_ == 2 && stderr_is_system_log();
}

LogOutput::~LogOutput() {
  if (fd_ > 2) close_log(fd_);
}

Result<int> LogOutput::open(const Settings& settings, bool wait) {
  if (settings.to_syslog()) return open_syslog(settings.remote_syslog);
  const std::string& path = settings.path;
  if (path.empty()) return 2;
  const int fd = open_log_file(path, wait);
  if (fd >= 0) return fd;
  return Error{Errc::io, -fd, "open", "error opening logfile: " + path + ": " + std::strerror(-fd)};
}

std::string LogOutput::format(int64_t when_ns, LogLevel level, std::string_view text) const {
  if (settings_.to_syslog())
    return syslog_line(when_ns, level, text, !settings_.remote_syslog.empty());
  std::string line(torn_ ? "\n" : "");
  if (to_journal_) line += journal_prefix(level);
  line += settings_.json ? json_line(when_ns, level, text) : format_text(when_ns, level, text);
  line += '\n';
  return line;
}

std::string LogOutput::format_text(int64_t when_ns, LogLevel level, std::string_view text) const {
  std::string line = "[" + std::to_string(net::process_id()) + "] ";
  if (settings_.time) {
    line += net::format_time(when_ns, settings_.utc ? net::Zone::utc : net::Zone::local,
                             "%Y/%m/%d %H:%M:%S");
    line += fraction_text(when_ns, 6) + ' ';
  }
  line += label(level, colour_);
  line += text;
  return line;
}

bool LogOutput::write(int64_t when_ns, LogLevel level, std::string_view text) {
  const std::string line = format(when_ns, level, text);
  if (settings_.size_limit > 0 && fd_ > 2 &&
      size_ + static_cast<int64_t>(line.size()) > settings_.size_limit)
    rotate();
  if (put(line)) return true;
  if (!settings_.to_syslog()) return false;
  // The syslog daemon may have restarted, so retry on a new connection.
  const auto opened = open(settings_, false);
  if (!opened.ok()) return false;
  close_log(std::exchange(fd_, opened.value()));
  return put(line);
}

bool LogOutput::put(std::string_view line) {
  const size_t done = write_log(fd_, line);
  size_ += static_cast<int64_t>(done);
  if (done > 0) torn_ = done < line.size();
  return done == line.size();
}

// False if the path now names another file, as after an external rotation.
bool LogOutput::bears_name() const {
  const auto own = net::file_status(fd_), named = net::file_status(settings_.path);
  return !own || !named || own->is_same_file(*named);
}

void LogOutput::rotate() {
  if (!bears_name()) return;
  const int64_t now = net::unix_clock_ns();
  const std::string stamp =
      net::format_time(now, net::Zone::local, ".%Y.%m.%d.%H.%M.%S") + fraction_text(now, 9);
  // Another program may hold the file on Windows. Then the next line tries again.
  if (std::rename(settings_.path.c_str(), (settings_.path + stamp).c_str()) != 0 && errno != ENOENT)
    return;
  // If the new file cannot be opened, logging continues in the renamed one.
  const auto opened = open(settings_, false);
  if (!opened.ok()) return;
  close_log(std::exchange(fd_, opened.value()));
  size_ = 0;
  torn_ = false;
  drop_old();
}

void LogOutput::drop_old() const {
  if (settings_.max_files <= 0) return;
  namespace fs = std::filesystem;
  const fs::path live = system_path(settings_.path);
  const std::string prefix = live.filename().string() + ".";
  const fs::path folder = live.parent_path().empty() ? fs::path(".") : live.parent_path();
  std::vector<std::string> old;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(folder, error)) {
    const std::string name = entry.path().filename().string();
    // Matches only the names from rotate(): the prefix, then digits and dots.
    if (name.starts_with(prefix) && name.size() == prefix.size() + 29 &&
        name.find_first_not_of("0123456789.", prefix.size()) == std::string::npos)
      old.push_back(entry.path().string());
  }
  std::sort(old.begin(), old.end());
  const auto keep = static_cast<size_t>(settings_.max_files - 1);
  for (size_t i = 0; i + keep < old.size(); ++i) std::remove(old[i].c_str());
}

}  // namespace pipit

#include "server/process/log_file.h"

#include <atomic>
#include <condition_variable>
#include <thread>
#include <utility>
#include <vector>

#include "transport/platform/clock.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

std::string text_of_lost(uint64_t lines) {
  return std::to_string(lines) + (lines == 1 ? " log line was" : " log lines were") +
         " lost: they could not be written in time";
}

}  // namespace

// A queue of lines, and the thread that writes them. The thread shares it, so that one which is
// stuck in a write() can be left behind.
class LogFile::Writer : public std::enable_shared_from_this<Writer> {
 public:
  Writer(const Settings& settings, int fd) : log_(settings, fd) {}

  Result<void> start() {
    auto thread = net::start_thread("pipit-log", [self = shared_from_this()] { self->run(); });
    if (!thread) return thread.take_error();
    thread_ = std::move(thread).value();
    return {};
  }
  void write(LogLevel level, std::string_view text);
  // No line follows. Returns when all are written, or after kLastLines: how many are lost and not
  // told of.
  uint64_t finish();

 private:
  struct Line {
    int64_t when_ns;
    LogLevel level;
    uint64_t left_out;  // lines that are lost between the one before and this one
    std::string text;
  };
  // Traces and debug lines, of which a busy server has thousands a second, have a room of their own,
  // so that they cannot take that of the others.
  struct Room {
    size_t bytes = 0;
    bool full = false;  // until the thread takes what waits
  };
  void run();
  void put(const std::vector<Line>& lines, uint64_t left_out);
  bool tell_lost();

  std::thread thread_;
  std::mutex mutex_;  // of what follows
  std::condition_variable changed_;
  std::vector<Line> waiting_;
  Room traces_, others_;   // of waiting_
  uint64_t left_out_ = 0;  // lost lines after the last one of waiting_
  bool ending_ = false, ended_ = false;
  // Lines that the thread has taken, and has neither written nor told as lost. Only it changes this.
  std::atomic<uint64_t> taken_ = 0;

  // The thread's:
  LogOutput log_;
  uint64_t lost_ = 0;  // and not told yet
};

void LogFile::Writer::write(LogLevel level, std::string_view text) {
  const std::lock_guard lock(mutex_);
  const size_t size = sizeof(Line) + text.size();
  Room& room = level == LogLevel::trace || level == LogLevel::debug ? traces_ : others_;
  // Once one is lost, so are all that follow it: a shorter one would seem to be the next.
  room.full = room.full || room.bytes + size > kMaxWaiting;
  if (room.full) {
    ++left_out_;
    return;
  }
  waiting_.push_back({net::unix_clock_ns(), level, std::exchange(left_out_, 0), std::string(text)});
  room.bytes += size;
  if (waiting_.size() == 1) changed_.notify_all();
}

void LogFile::Writer::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return ending_ || !waiting_.empty(); });
    if (waiting_.empty()) break;
    std::vector<Line> lines = std::exchange(waiting_, {});
    const uint64_t left_out = std::exchange(left_out_, 0);
    traces_ = others_ = {};
    taken_ += lines.size() + left_out;
    for (const Line& line : lines) taken_ += line.left_out;
    lock.unlock();
    put(lines, left_out);
    lines = std::vector<Line>();  // megabytes: whoever logs must not wait until they are freed
    lock.lock();
  }
  ended_ = true;
  changed_.notify_all();
}

void LogFile::Writer::put(const std::vector<Line>& lines, uint64_t left_out) {
  for (const Line& line : lines) {
    lost_ += line.left_out;
    if (tell_lost() && log_.write(line.when_ns, line.level, line.text))
      --taken_;
    else
      ++lost_;
  }
  lost_ += left_out;
  tell_lost();
}

// False: it is of no use to try more.
bool LogFile::Writer::tell_lost() {
  if (lost_ == 0) return true;
  if (!log_.write(net::unix_clock_ns(), LogLevel::warning, text_of_lost(lost_))) return false;
  taken_ -= std::exchange(lost_, 0);
  return true;
}

uint64_t LogFile::Writer::finish() {
  std::unique_lock lock(mutex_);
  ending_ = true;
  changed_.notify_all();
  if (!changed_.wait_for(lock, kLastLines, [this] { return ended_; })) {
    thread_.detach();
    uint64_t lost = waiting_.size() + std::exchange(left_out_, 0) + taken_;
    for (const Line& line : waiting_) lost += line.left_out;
    waiting_.clear();
    return lost;
  }
  lock.unlock();
  thread_.join();
  return lost_;
}

void LogFile::close() {
  std::shared_ptr<Writer> last;
  {
    const std::lock_guard lock(mutex_);
    last.swap(writer_);
  }
  if (last != nullptr) last->finish();
}

Result<void> LogFile::reopen() {
  const std::lock_guard turn(turn_);
  return open(settings_, false);
}

Result<void> LogFile::change(Settings settings) {
  const std::lock_guard turn(turn_);
  PIPIT_TRY(open(settings, false));
  settings_ = std::move(settings);
  return {};
}

bool LogFile::has(const Settings& settings) {
  const std::lock_guard turn(turn_);
  return settings_ == settings;
}

Result<void> LogFile::open(const Settings& settings, bool wait) {
  auto fd = LogOutput::open(settings, wait);
  if (!fd.ok()) return fd.take_error();
  auto fresh = std::make_shared<Writer>(settings, fd.value());
  PIPIT_TRY(fresh->start());
  {
    const std::lock_guard lock(mutex_);
    writer_.swap(fresh);  // which is the old one now, or none
  }
  const uint64_t lost = fresh != nullptr ? fresh->finish() : 0;
  if (lost > 0) write(LogLevel::warning, text_of_lost(lost));
  return {};
}

void LogFile::write(LogLevel level, std::string_view text) {
  const std::lock_guard lock(mutex_);
  if (writer_ != nullptr) writer_->write(level, text);
}

}  // namespace pipit

// Log: levels on top of the embedder's callback.
//
// Any thread. The callback decides where lines go; without one they go nowhere.
#pragma once
#include <atomic>
#include <string_view>

#include "pipit/options.h"

namespace pipit {

class Log {
 public:
  explicit Log(const Options& options) : sink_(options.log) { change(options); }

  bool debug() const { return sink_ && debug_.load(std::memory_order_relaxed); }
  bool trace() const { return sink_ && trace_.load(std::memory_order_relaxed); }
  // What is wanted from now on, to the same callback.
  void change(const Options& options) {
    debug_.store(options.debug, std::memory_order_relaxed);
    trace_.store(options.trace || options.trace_verbose, std::memory_order_relaxed);
  }
  // `text` may contain names that a peer has chosen. Control characters and line separators are written as escapes
  // such as `\n` and `\u2028`, so that they cannot begin another line or steer a terminal.
  void line(LogLevel level, std::string_view text) const {
    if (sink_ && (level != LogLevel::debug || debug()) && (level != LogLevel::trace || trace()))
      write_escaped(level, text);
  }

 private:
  void write_escaped(LogLevel level, std::string_view text) const;

  const LogCallback sink_;
  std::atomic<bool> debug_{false}, trace_{false};
};

}  // namespace pipit

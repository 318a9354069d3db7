// StderrReports writes the errors of a client that neither `on_error` nor a log receives to stderr. One thread.
//
// Each error code is written once in a burst. A burst ends with end_burst(), or after ten seconds without an error.
#pragma once
#include <cstdint>

#include "pipit/result.h"

namespace pipit {

class StderrReports {
 public:
  void write(const Error& error, int64_t now_ns);
  void end_burst(Errc code) { written_ &= ~bit_of(code); }

 private:
  static uint32_t bit_of(Errc code) { return 1U << (static_cast<unsigned>(code) % 32); }

  int64_t burst_end_ns_ = 0;
  uint32_t written_ = 0;  // a bit for each code
};

}  // namespace pipit

// Windows has no fatal signals. Its own error reporting records a crash.
#include "server/process/platform/crash_report.h"

namespace pipit {

void report_crashes(std::string_view) {}
void reserve_crash_stack() {}
void add_crash_log(int) {}
void remove_crash_log(int) {}

}  // namespace pipit

// Sends log lines to syslog, in nats-server's format.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "pipit/options.h"
#include "pipit/result.h"

namespace pipit {

// A connected socket, for one write() a line. `address`: udp://host:port, tcp://host:port or
// unix:///path; empty: the machine's own syslog. May wait for a name server.
// Windows has only the machine's own, which is its event log.
Result<int> open_syslog(const std::string& address);

// Returns the RFC 5424 severity: from 2 for LogLevel::fatal to 7 for LogLevel::debug.
constexpr int syslog_severity(LogLevel level) {
  constexpr int kSeverities[] = {2, 3, 4, 5, 7, 5};  // in the order of LogLevel
  return kSeverities[static_cast<size_t>(level)];
}

// Formats one terminated line. `remote`: the syslog is on another machine.
std::string syslog_line(int64_t when_ns, LogLevel level, std::string_view text, bool remote);

}  // namespace pipit

// Syslog: where log lines go instead of stderr, and how they look there: as nats-server sends them.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "pipit/options.h"
#include "pipit/result.h"

namespace pipit {

// A connected socket, for one write() a line. `address`: udp://host:port, tcp://host:port or
// unix:///path; empty: the machine's own syslog. May wait for a name server.
Result<int> open_syslog(const std::string& address);

// Of RFC 5424: 2 for LogLevel::fatal to 7 for LogLevel::debug.
int syslog_severity(LogLevel level);

// One line, with its end. `remote`: for another machine.
std::string syslog_line(int64_t when_ns, LogLevel level, std::string_view text, bool remote);

}  // namespace pipit

// Runs a server from a GUI's event loop. In Qt, `readable` is a QSocketNotifier for server.fd(), and
// `timer` is a QTimer. Call run_server() once at the start, and whenever either of them fires.
#pragma once
#include <pipit/server.h>

#include <chrono>

void run_server(pipit::Server& server, auto& readable, auto& timer) {
  readable.setEnabled(false);  // or a callback's modal dialog would spin
  timer.stop();
  if (const auto polled = server.poll()) {
    readable.setEnabled(true);
    if (server.timeout().count() >= 0) timer.start(server.timeout());
  } else if (polled.error().code != pipit::Errc::closed) {
    timer.start(std::chrono::milliseconds(50));  // a dialog in the log callback
  }
}

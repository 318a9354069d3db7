#include <pthread.h>
#include <signal.h>

#include <utility>

#include "server/process/platform/start_signals.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

// Sent to the thread alone, to end it. macOS has no real-time signals.
constexpr int kStartIsOver = SIGVTALRM;

void await_end(const std::function<void(const char* name)>& end) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGINT, SIGTERM, kStartIsOver}) sigaddset(&signals, number);
  int number = 0;
  if (sigwait(&signals, &number) != 0 || number == kStartIsOver) return;
  end(number == SIGINT ? "interrupt" : "terminated");
}

}  // namespace

StartSignals::StartSignals(std::function<void(const char* name)> end) {
  // If the thread cannot start, the signals are handled once the server runs.
  if (auto thread = net::start_thread("pipit-signals", [end = std::move(end)] { await_end(end); }))
    thread_ = std::move(thread).value();
}

StartSignals::~StartSignals() {
  if (!thread_.joinable()) return;
  pthread_kill(thread_.native_handle(), kStartIsOver);
  thread_.join();
}

}  // namespace pipit

// Windows has no signals. The console, the service control manager and `pipit --signal` each put theirs into one queue.
#include <windows.h>

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

#include "server/process/platform/signals.h"
#include "server/process/platform/start_signals.h"
#include "server/process/platform/windows_control.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

struct SignalQueue {
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<ReceivedSignal> waiting;
  bool start_is_over = false;
};

// Never destroyed, because threads of Windows may post while the process ends.
SignalQueue& signal_queue() {
  static auto* const queue = new SignalQueue;
  return *queue;
}

BOOL WINAPI on_console_event(DWORD event) {
  if (event == CTRL_LOGOFF_EVENT) return TRUE;  // only services get it, and it is about other users
  post_signal({Signal::interrupt, {}});
  // After the other events Windows ends the process as soon as this returns, or after some seconds.
  if (event != CTRL_C_EVENT && event != CTRL_BREAK_EVENT) Sleep(INFINITE);
  return TRUE;
}

void await_end(const std::function<void(const char* name)>& end) {
  SignalQueue& queue = signal_queue();
  const auto ends = [](const ReceivedSignal& one) {
    return one.signal == Signal::interrupt || one.signal == Signal::terminate;
  };
  std::unique_lock lock(queue.mutex);
  queue.changed.wait(
      lock, [&] { return queue.start_is_over || std::ranges::any_of(queue.waiting, ends); });
  if (queue.start_is_over) return;
  const Signal signal = std::ranges::find_if(queue.waiting, ends)->signal;
  lock.unlock();
  end(signal == Signal::interrupt ? "interrupt" : "terminated");
}

}  // namespace

void post_signal(ReceivedSignal received) {
  SignalQueue& queue = signal_queue();
  const std::lock_guard lock(queue.mutex);
  queue.waiting.push_back(std::move(received));
  queue.changed.notify_all();
}

void hold_signals(std::initializer_list<Signal> signals) {
  static std::once_flag listening;
  std::call_once(listening, listen_for_commands);
  if (std::ranges::count(signals, Signal::interrupt) != 0 && !is_service())
    SetConsoleCtrlHandler(on_console_event, TRUE);
}

ReceivedSignal wait_for_signal() {
  SignalQueue& queue = signal_queue();
  std::unique_lock lock(queue.mutex);
  queue.changed.wait(lock, [&] { return !queue.waiting.empty(); });
  ReceivedSignal first = std::move(queue.waiting.front());
  queue.waiting.pop_front();
  return first;
}

StartSignals::StartSignals(std::function<void(const char* name)> end) {
  // If the thread cannot start, the signals are handled once the server runs.
  if (auto thread = net::start_thread("pipit-signals", [end = std::move(end)] { await_end(end); }))
    thread_ = std::move(thread).value();
}

StartSignals::~StartSignals() {
  if (!thread_.joinable()) return;
  SignalQueue& queue = signal_queue();
  {
    const std::lock_guard lock(queue.mutex);
    queue.start_is_over = true;
  }
  queue.changed.notify_all();
  thread_.join();
}

}  // namespace pipit

#include "transport/start_thread.h"

#include <mutex>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "transport/platform/thread.h"

namespace pipit::net {
namespace {

struct Alarms {
  std::mutex mutex;
  std::vector<const ThreadAlarm*> all;
};

// Never destroyed, because servers may still be running while the program exits.
Alarms& alarms() {
  static Alarms& alarms = *new Alarms;
  return alarms;
}

}  // namespace

ThreadAlarm::ThreadAlarm(Tell tell) : tell_(std::move(tell)) {
  const std::lock_guard lock(alarms().mutex);
  alarms().all.push_back(this);
}

ThreadAlarm::~ThreadAlarm() {
  const std::lock_guard lock(alarms().mutex);
  std::erase(alarms().all, this);
}

Result<std::thread> start_thread(const char* name, std::function<void()> body, Signals signals) {
  std::optional<SignalsBlocked> blocked;
  if (signals == Signals::blocked) blocked.emplace();
  try {
    return std::thread([name, body = std::move(body)] {
      name_thread(name);
      body();
    });
  } catch (const std::system_error& error) {
    Error why{Errc::io, error.code().value(), "start_thread",
              "cannot start a thread: " + error.code().message()};
    const std::lock_guard lock(alarms().mutex);
    for (const ThreadAlarm* const each : alarms().all) each->tell_(why.text);
    return why;
  }
}

}  // namespace pipit::net

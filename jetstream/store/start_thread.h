// start_thread(): starts a thread, or returns an error, which the caller has to handle.
#pragma once
#include <functional>
#include <thread>

#include "pipit/result.h"

namespace pipit::js::store {

// Signals for the program are blocked in the new thread. Errc::io: the system has no more threads for this process.
Result<std::thread> start_thread(std::function<void()> body);

// Each thread calls this first, for debuggers and crash reports. `name` has at most 15 characters. Windows ignores it.
void name_thread(const char* name);

}  // namespace pipit::js::store

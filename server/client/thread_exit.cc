#include "server/client/thread_exit.h"

#include <chrono>
#include <thread>

namespace pipit {

void park_thread() {
  for (;;) std::this_thread::sleep_for(std::chrono::hours(1));
}

void call_or_park(void (*function)(void*), void* context) {
  on_thread_exit([=] { function(context); }, park_thread);
}

}  // namespace pipit

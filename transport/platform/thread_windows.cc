#include "transport/platform/thread.h"

namespace pipit::net {

// Windows sends no signals to threads.
SignalsBlocked::SignalsBlocked() = default;
SignalsBlocked::~SignalsBlocked() = default;

void name_thread(const char*) {}

}  // namespace pipit::net

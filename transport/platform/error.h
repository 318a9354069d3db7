// Errors of the operating system, which are values of errno on every system. Any thread.
#pragma once

namespace pipit::net {

// Like strerror(), but also covers socket errors on Windows.
const char* error_text(int sys_errno);
// The result of a call of libuv, with a negative errno in place of a negative error.
int from_libuv(int result);

}  // namespace pipit::net

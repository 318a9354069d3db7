#include <cstring>

#include "transport/platform/error.h"

namespace pipit::net {

const char* error_text(int sys_errno) { return std::strerror(sys_errno); }
int from_libuv(int result) { return result; }

}  // namespace pipit::net

// iovec: one part of the bytes of a write, `void* iov_base` and `size_t iov_len`. On POSIX systems it is the kernel's type,
// so that a list of parts is passed without a copy.
#pragma once
#ifdef _WIN32
#include "transport/platform/windows_iovec.h"
#else
#include <sys/uio.h>
#endif

// iovec: one part of the bytes of a write, `void* iov_base` and `size_t iov_len`. On POSIX systems it is the kernel's type,
// so that a list of parts is passed without a copy.
#pragma once
#ifdef _WIN32
#include <cstddef>

struct iovec {
  void* iov_base;
  size_t iov_len;
};
#else
#include <sys/uio.h>
#endif

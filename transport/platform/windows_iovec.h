// The iovec of POSIX, which Windows does not have. Include iovec.h.
#pragma once
#include <cstddef>

struct iovec {
  void* iov_base;
  size_t iov_len;
};

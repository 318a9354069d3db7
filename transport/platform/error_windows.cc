#include <uv.h>

#include <cerrno>
#include <cstring>

#include "transport/platform/error.h"
#include "transport/platform/windows_system.h"

namespace pipit::net {
namespace {

struct KnownError {
  int of_libuv, sys_errno;
};

constexpr KnownError kKnownErrors[] = {{UV_EACCES, EACCES},
                                       {UV_EADDRINUSE, EADDRINUSE},
                                       {UV_EADDRNOTAVAIL, EADDRNOTAVAIL},
                                       {UV_EAFNOSUPPORT, EAFNOSUPPORT},
                                       {UV_EAGAIN, EAGAIN},
                                       {UV_EALREADY, EALREADY},
                                       {UV_EBADF, EBADF},
                                       {UV_EBUSY, EBUSY},
                                       {UV_ECANCELED, ECANCELED},
                                       {UV_ECONNABORTED, ECONNABORTED},
                                       {UV_ECONNREFUSED, ECONNREFUSED},
                                       {UV_ECONNRESET, ECONNRESET},
                                       {UV_EEXIST, EEXIST},
                                       {UV_EFAULT, EFAULT},
                                       {UV_EFBIG, EFBIG},
                                       {UV_EHOSTUNREACH, EHOSTUNREACH},
                                       {UV_EINTR, EINTR},
                                       {UV_EINVAL, EINVAL},
                                       {UV_EISDIR, EISDIR},
                                       {UV_ELOOP, ELOOP},
                                       {UV_EMFILE, EMFILE},
                                       {UV_EMSGSIZE, EMSGSIZE},
                                       {UV_ENAMETOOLONG, ENAMETOOLONG},
                                       {UV_ENETDOWN, ENETDOWN},
                                       {UV_ENETUNREACH, ENETUNREACH},
                                       {UV_ENOBUFS, ENOBUFS},
                                       {UV_ENOENT, ENOENT},
                                       {UV_ENOMEM, ENOMEM},
                                       {UV_ENOSPC, ENOSPC},
                                       {UV_ENOTCONN, ENOTCONN},
                                       {UV_ENOTDIR, ENOTDIR},
                                       {UV_ENOTEMPTY, ENOTEMPTY},
                                       {UV_ENOTSOCK, ENOTSOCK},
                                       {UV_ENOTSUP, ENOTSUP},
                                       {UV_EPERM, EPERM},
                                       {UV_EPIPE, EPIPE},
                                       {UV_EPROTO, EPROTO},
                                       {UV_EPROTONOSUPPORT, EPROTONOSUPPORT},
                                       {UV_EROFS, EROFS},
                                       {UV_ETIMEDOUT, ETIMEDOUT},
                                       {UV_EXDEV, EXDEV}};

}  // namespace

const char* error_text(int sys_errno) {
  // The C library has texts for the values below the first of sockets.
  for (const KnownError& known : kKnownErrors)
    if (known.sys_errno == sys_errno && sys_errno >= EADDRINUSE) return uv_strerror(known.of_libuv);
  return std::strerror(sys_errno);
}

int from_libuv(int result) {
  if (result >= 0) return result;
  for (const KnownError& known : kKnownErrors)
    if (known.of_libuv == result) return -known.sys_errno;
  return -EIO;
}

int from_windows(int code) {
  // libuv has no translation for these.
  if (code == WSAENETDOWN) return -ENETDOWN;
  if (code == WSAENETRESET) return -ECONNRESET;
  return from_libuv(uv_translate_sys_error(code));
}

int lookup_error(int code) {
  if (code == WSAHOST_NOT_FOUND || code == WSANO_DATA) return UV_EAI_NONAME;
  return code == WSATRY_AGAIN ? UV_EAI_AGAIN : UV_EAI_FAIL;
}

}  // namespace pipit::net

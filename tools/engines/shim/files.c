/* The file calls for which the C library uses WASI. They return a positive errno, and a result by pointer. */
#include <fcntl.h>

#include "kernel.h"

static int wasi_errno(int result) {
  return result < 0 ? -result : 0;
}

static int wasi_count(int result, size_t *count) {
  *count = result;
  return wasi_errno(result);
}

__wasi_errno_t __wasi_fd_read(__wasi_fd_t fd, const __wasi_iovec_t *vectors, size_t count, size_t *bytes) {
  return wasi_count(kernel_readv(fd, vectors, count, -1), bytes);
}

__wasi_errno_t __wasi_fd_write(__wasi_fd_t fd, const __wasi_ciovec_t *vectors, size_t count, size_t *bytes) {
  return wasi_count(kernel_writev(fd, vectors, count, -1), bytes);
}

__wasi_errno_t __wasi_fd_pread(__wasi_fd_t fd, const __wasi_iovec_t *vectors, size_t count, uint64_t offset,
                               size_t *bytes) {
  return (int64_t)offset < 0 ? EINVAL : wasi_count(kernel_readv(fd, vectors, count, offset), bytes);
}

__wasi_errno_t __wasi_fd_pwrite(__wasi_fd_t fd, const __wasi_ciovec_t *vectors, size_t count, uint64_t offset,
                                size_t *bytes) {
  return (int64_t)offset < 0 ? EINVAL : wasi_count(kernel_writev(fd, vectors, count, offset), bytes);
}

__wasi_errno_t __wasi_fd_seek(__wasi_fd_t fd, int64_t offset, __wasi_whence_t whence, uint64_t *position) {
  int result = kernel_lseek(fd, offset, whence);
  *position = result;
  return wasi_errno(result);
}

__wasi_errno_t __wasi_fd_sync(__wasi_fd_t fd) {
  return wasi_errno(kernel_fsync(fd));
}

__wasi_errno_t __wasi_fd_close(__wasi_fd_t fd) {
  return wasi_errno(kernel_close(fd));
}

/* The library only needs to know whether the descriptor is open, and that it is no terminal. */
__wasi_errno_t __wasi_fd_fdstat_get(__wasi_fd_t fd, __wasi_fdstat_t *status) {
  status->fs_filetype = __WASI_FILETYPE_UNKNOWN;
  return fcntl(fd, F_GETFD) < 0 ? EBADF : 0;
}

__wasi_errno_t __wasi_random_get(uint8_t *bytes, size_t count) {
  return wasi_errno(kernel_getrandom(bytes, count));
}

int select(int count, fd_set *reads, fd_set *writes, fd_set *errors, struct timeval *timeout) {
  if (timeout && (timeout->tv_sec < 0 || timeout->tv_usec < 0)) return checked(-EINVAL);
  return checked(kernel_select(count, reads, writes, errors, timeout ? timeval_ns(timeout) : -1));
}

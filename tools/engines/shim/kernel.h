/*
 * The shim's calls into the kernel (sim/runtimes/posix). Emscripten's C library imports most system calls
 * directly, as `__syscall_NAME`. The shim replaces the functions that the library lacks, stubs or implements
 * in JavaScript.
 *
 * Every call returns a negative errno on failure. Durations are nanoseconds in a double, and a negative one
 * means no timeout. Other threads run, and signal handlers are called, only inside these calls.
 */
#ifndef DETCD_KERNEL_H
#define DETCD_KERNEL_H

#include <errno.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/select.h>
#include <time.h>
#include <wasi/api.h>

#define KERNEL(name) __attribute__((import_module("posix"), import_name(#name))) int kernel_##name
#define EXPORT(name) __attribute__((export_name(#name)))
#define ALIAS(name, target) extern __typeof(target) name __attribute__((alias(#target)))
/* The kernel keeps one copy of this section for each thread. */
#define THREAD_LOCAL __attribute__((section("posix_tls")))

struct kernel_segment {
  int key, size, attached, creator;
};

/* A negative `offset` stands for the descriptor's own. */
KERNEL(readv)(int fd, const void *vectors, int count, double offset);
KERNEL(writev)(int fd, const void *vectors, int count, double offset);
KERNEL(lseek)(int fd, double offset, int whence);
KERNEL(fsync)(int fd);
KERNEL(close)(int fd);
KERNEL(select)(int count, fd_set *reads, fd_set *writes, fd_set *errors, double timeout);
KERNEL(getrandom)(void *bytes, size_t count);
/* Returns the number of IPv4 addresses, -ENOENT for an unknown name, or -EAGAIN. */
KERNEL(resolve)(const char *name, uint32_t *addresses, int count_max);

KERNEL(fork)(void);
KERNEL(execve)(const char *path, char *const arguments[], char *const environment[]);
KERNEL(exit)(int code);
KERNEL(getpid)(void);
KERNEL(thread_create)(void *thread, size_t stack_bytes);
KERNEL(thread_exit)(void);
/* Waits for a `futex_wake` of the address. It may also return early. */
KERNEL(futex_wait)(const volatile void *address, double timeout);
KERNEL(futex_wake)(const volatile void *address);
KERNEL(preempt)(void);
KERNEL(is_stack_low)(void);

KERNEL(kill)(int pid, int signal);
KERNEL(sigaction)(int signal, const struct sigaction *action, struct sigaction *old);
KERNEL(sigprocmask)(int how, const sigset_t *set, sigset_t *old);
KERNEL(sigpending)(sigset_t *set);
KERNEL(sigsuspend)(const sigset_t *mask);
KERNEL(sigtimedwait)(const sigset_t *set, double timeout);
/* `old` receives the time left and the interval. A negative `delay` leaves the timer as it is. */
KERNEL(setitimer)(int which, double delay, double interval, double old[2]);

KERNEL(clock_gettime)(int clock, struct timespec *time);
KERNEL(nanosleep)(double duration, double *left);
KERNEL(gmtime)(double seconds, struct tm *fields);

/* Returns new private memory for malloc. No other code runs during this call. */
KERNEL(grow_heap)(size_t size);
KERNEL(mmap)(size_t size, int flags);
KERNEL(munmap)(void *address, size_t size);
KERNEL(shmget)(int key, size_t size, int flags);
KERNEL(shmat)(int id, const void *address);
KERNEL(shmdt)(const void *address);
KERNEL(shmctl)(int id, int command, struct kernel_segment *status);

/* Converts the kernel's result to the C library's convention. */
static inline int checked(int result) {
  if (result >= 0) return result;
  errno = -result;
  return -1;
}

static inline double timespec_ns(const struct timespec *time) {
  return time->tv_sec * 1e9 + time->tv_nsec;
}

static inline double timeval_ns(const struct timeval *time) {
  return time->tv_sec * 1e9 + time->tv_usec * 1e3;
}

/* Returns the time until a deadline on this clock, or 0 if it has passed. */
double posix_ns_until(clockid_t clock, const struct timespec *deadline);

#endif
